package guard

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestFlowSetHoldsWhatTheRateAdmits(t *testing.T) {
	sizes := map[string]uint32{}
	for _, rate := range []uint32{1, 1000, 5000, 6000, 1_000_000} {
		set := knownFlows(netstate.GuardKey{VIP: netip.MustParseAddr("192.0.2.1"), Limit: netstate.Limit{PerSecond: rate}})
		if admitted := rate * uint32(1+set.Timeout.Seconds()); set.Size < admitted {
			t.Errorf("the rate %d admits %d flows, and its set holds %d", rate, admitted, set.Size)
		}
		if size, exists := sizes[set.Name]; exists && size != set.Size {
			t.Errorf("the set %s has the sizes %d and %d", set.Name, size, set.Size)
		}
		sizes[set.Name] = set.Size
	}
}
