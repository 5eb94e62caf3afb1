package peerprobe

import (
	"iter"
	"maps"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestSilenceNeedsTwoSilentNeighbors(t *testing.T) {
	own, director, router := netip.MustParsePrefix("10.0.20.2/24"), netip.MustParsePrefix("10.0.20.3/24"), netip.MustParseAddr("10.0.20.1")
	for name, tc := range map[string]struct {
		peerAlive bool
		routers   []netip.Addr
		answers   netip.Addr
		want      state.FaultKind
	}{
		"all silent":                  {true, []netip.Addr{router}, netip.Addr{}, state.Silent},
		"the router answers":          {true, []netip.Addr{router}, router, state.NoFault},
		"the peer answers":            {true, []netip.Addr{router}, director.Addr(), state.NoFault},
		"no third host":               {true, nil, netip.Addr{}, state.Unverified},
		"the peer is also a next hop": {true, []netip.Addr{director.Addr()}, netip.Addr{}, state.Unverified},
		"the peer is dead":            {false, nil, netip.Addr{}, state.NoFault},
	} {
		env := statetest.NewEnv(1, &peers.Set{
			List:   []peers.Peer{{Node: "lb-2", Secondary: []peers.Interface{{Addresses: []netip.Prefix{director}}}}},
			Gossip: gossip.View{Members: []gossip.Member{{Node: "lb-2", Liveness: map[bool]liveness.Status{true: statetest.Alive}[tc.peerAlive]}}},
		})
		env.Update(func(v *state.View) {
			v.Placement, v.Host.Facts.Gateways = &netstate.Placement{Secondary: netstate.Networks{{Link: "eth1", Address: own}}}, tc.routers
		})
		s := Silence{
			Env: env, Interface: "eth1", Plans: func() iter.Seq2[uint64, plan.Desired] { return maps.All(map[uint64]plan.Desired{}) },
			Reach: func(host netip.Addr) hosts.Reach {
				if host == tc.answers {
					return hosts.Reached
				}
				return hosts.Unreachable
			},
		}
		if got := s.evaluate(); got != tc.want {
			t.Errorf("%s: fault %d, want %d", name, got, tc.want)
		}
	}
}
