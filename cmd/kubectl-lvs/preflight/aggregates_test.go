package preflight

import (
	"fmt"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestWideAggregates(t *testing.T) {
	for length, want := range map[int32]string{16: "[203.0.0.0/16]", 27: "[203.0.113.0/27]", 28: "[]", 30: "[]", 0: "[]"} {
		got := wideAggregates(&v1alpha1.DirectorPoolSpec{
			Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"203.0.113.16/29", "203.0.113.24/29"}}},
			BGP: &v1alpha1.BGP{Ranges: []v1alpha1.BGPRange{{
				Addresses: []v1alpha1.AddressRange{"203.0.113.0/24"}, Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: length},
			}}},
		})
		if fmt.Sprint(got) != want {
			t.Errorf("length %d: got %v, want %s", length, got, want)
		}
	}
}
