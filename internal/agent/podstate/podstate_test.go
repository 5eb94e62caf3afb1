package podstate

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestUnionSortsAndKeepsLongestLinger(t *testing.T) {
	low, high := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	got := Union([]VIP{{high, time.Minute}}, []VIP{{high, time.Second}, {low, 0}})
	if want := []VIP{{low, 0}, {high, time.Minute}}; !slices.Equal(got, want) {
		t.Errorf("Union() = %v, want %v", got, want)
	}
}
