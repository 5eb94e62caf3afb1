package programmer

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

type fixedTable map[netstate.Key]uint64

func (t fixedTable) Digests(context.Context) (map[netstate.Key]uint64, error) { return t, nil }

func TestServiceAuditRechecksAChangedVIPTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept := netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}
		deleted := netstate.Key{Addr: netip.MustParseAddr("192.0.2.2")}
		before := map[netstate.Key]uint64{kept: 1, deleted: 2}
		audit := serviceAudit{table: fixedTable{kept: 1}, previous: before, older: before}
		var got []netstate.Key
		for range 4 {
			got = append(got, audit.suspects(t.Context())...)
		}
		if want := []netstate.Key{deleted, deleted}; !slices.Equal(got, want) {
			t.Errorf("suspects = %v, want %v", got, want)
		}
	})
}
