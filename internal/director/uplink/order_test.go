package uplink

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// fixedSource is a LinkKernel that selects one source address for all destinations.
type fixedSource struct {
	LinkKernel
	source netip.Addr
}

func (k fixedSource) SourceTo(netip.Addr) netip.Addr { return k.source }

func TestSourceTowardBGPPeerLeadsUnlessTemporary(t *testing.T) {
	temporary := netip.MustParsePrefix("fd00:2::1/64")
	link := netdev.Link{Ranks: netstate.AddressRanks{temporary: netstate.TransientAddress}}
	link.Addresses = []netip.Prefix{
		netip.MustParsePrefix("fd00:1::21/64"), temporary, netip.MustParsePrefix("fd00:2::21/64"), netip.MustParsePrefix("fd00:2::22/64"),
	}
	env := statetest.NewEnv(1, &peers.Set{})
	env.Update(func(v *state.View) { v.Pool.BGP = &bgp.Settings{FirstPeer: netip.MustParseAddr("fd00:2::fe")} })
	for source, want := range map[string]string{"fd00:2::22": "fd00:2::22", "fd00:2::1": "fd00:2::21"} {
		w := Watcher{Env: env, Interface: "eth9", Kernel: fixedSource{source: netip.MustParseAddr(source)}}
		if got := w.withStableOrder(t.Context(), link).Addresses; got[0].Addr().String() != want {
			t.Errorf("with the source %s, the order is %v, want %s first", source, got, want)
		}
	}
}
