package lasthop

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestANewPodThatIsNotReadyEndsNoConnections(t *testing.T) {
	old, young := netip.MustParseAddr("10.244.1.5"), netip.MustParseAddr("10.244.1.6")
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: 80}
	with := func(failed ...netip.Addr) netstate.LastHop {
		return netstate.LastHop{
			Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
			Services:  map[netstate.ServiceKey]netstate.Backends{service: {Pods: []netstate.Backend{{Addr: old}}, Failed: failed}},
		}
	}
	var hop LastHop
	hop.noteGiven(with())
	for failed, want := range map[netip.Addr]bool{old: true, young: false} {
		if got := endingsOf(with(failed)).begun(new(with()), hop.given); got != want {
			t.Errorf("when %s fails, connection tracking is read: %t, want %t", failed, got, want)
		}
	}
}
