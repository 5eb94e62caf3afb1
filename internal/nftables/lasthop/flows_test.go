package lasthop

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestNewUnreadyPodNeedsNoConntrackDump(t *testing.T) {
	noReset, young := netip.MustParseAddr("10.244.1.5"), netip.MustParseAddr("10.244.1.6")
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: 80}
	with := func(failed ...netip.Addr) netstate.LastHop {
		return netstate.LastHop{
			Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
			Services:  map[netstate.ServiceKey]netstate.Backends{service: {Pods: []netstate.Backend{{Addr: noReset}}, Failed: failed}},
		}
	}
	var hop LastHop
	hop.recordUsedPods(with())
	for failed, want := range map[netip.Addr]bool{noReset: true, young: false} {
		if got := staleFlowsOf(with(failed)).grewSince(new(with()), hop.usedPods); got != want {
			t.Errorf("when %s fails, connection tracking is read: %t, want %t", failed, got, want)
		}
	}
}
