package plan

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestAllRacksHaveTheSameDestinations(t *testing.T) {
	home, away := netip.MustParsePrefix("192.168.11.0/24"), netip.MustParsePrefix("192.168.13.0/24")
	for _, tc := range []struct {
		// racks have directors. The first is this one's.
		racks []netip.Prefix
		want  netstate.Method
	}{{[]netip.Prefix{home, away}, netstate.DR}, {[]netip.Prefix{away, home}, netstate.TUN}, {[]netip.Prefix{away}, netstate.TUN}} {
		s := nodeSnapshot(func(*v1alpha1.VirtualServerSpec) {})
		s.Pool.Spec.BGP = &v1alpha1.BGP{RackLabel: "rack"}
		s.Networks = tc.racks
		s.LocalNode.Connected = netstate.Networks{{Link: "eth0", Address: tc.racks[0]}}
		desired := mustPlan(t, s)
		key := destinationKey(testWeb, "240.168.11.31")
		key.Service.Marked = true
		if desired.State.Destinations[key].Method != tc.want || desired.Nodes[key.Addr].String() != "192.168.11.31" {
			t.Errorf("%+v: got %v through %v", tc, desired.State.Destinations, desired.Nodes)
		}
	}
}

func TestDirectRoutingTiesAVIPToItsRack(t *testing.T) {
	for _, gateway := range []netip.Addr{{}, netip.MustParseAddr("192.168.13.1")} {
		vs := spectest.NewServer("shop", "web", 0).Object()
		vs.Spec.Scheduler = "mh"
		s := testSnapshot("192.168.11.200", vs)
		s.Pool.Spec.BGP = &v1alpha1.BGP{RackLabel: "rack"}
		s.LocalNode.Reach = func(netip.Addr) (Reach, bool) { return Reach{Link: "eth0", Gateway: gateway}, true }
		desired := mustPlan(t, s)
		policy := desired.Policy(serviceKey("192.168.11.200", 80, netstate.TCP))
		if desired.Spreads() || policy.OutOfReach != gateway.IsValid() {
			t.Errorf("with the gateway %s: spreads = %t, out of reach = %t", gateway, desired.Spreads(), policy.OutOfReach)
		}
	}
}
