package syncwire_test

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestEvictionChoosesAmongTheHeaviestServers(t *testing.T) {
	const vip = "192.0.2.1"
	weights := map[string]uint32{"10.0.0.1": 0, "10.0.0.2": 1, "10.0.0.3": 5, "10.0.0.4": 5}
	state := wire.State(t, vip, "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4")
	for key := range state.Destinations {
		state.Destinations[key] = netstate.Destination{Method: netstate.NAT, Weight: weights[key.Addr.String()]}
	}
	kernel := new(wire.Network).NewKernel()
	kernel.Program(state)
	resolver := syncwire.NewResolver(kernel)
	chosen := map[string]bool{}
	for client := range 20 {
		entry := wire.UDP(wire.Established(client, vip+":80", "10.0.0.9"))
		sibling := entry
		sibling.Client = netip.AddrPortFrom(entry.Client.Addr(), 4500)
		moved, other := resolver.Eviction(entry, resolver.Find(entry))[0], resolver.Eviction(sibling, resolver.Find(sibling))[0]
		if moved.Server != other.Server || moved.Flags&syncwire.MethodMask != syncwire.MethodFlags(netstate.NAT) {
			t.Errorf("two flows of one client get %+v and %+v", moved, other)
		}
		chosen[moved.Server.String()] = true
	}
	if diff := cmp.Diff(map[string]bool{"10.0.0.3:80": true, "10.0.0.4:80": true}, chosen); diff != "" {
		t.Errorf("the servers (-want +got):\n%s", diff)
	}
}
