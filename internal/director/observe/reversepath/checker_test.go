package reversepath

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// node is the firewall and the only plan of a Checker, and records what that reports.
type node struct {
	desired plan.Desired

	mu      sync.Mutex
	chains  []firewall.Chain
	err     error
	changed []netstate.Key
}

func (n *node) Keys() []netstate.Key                   { return []netstate.Key{n.desired.Key} }
func (n *node) Plan(netstate.Key) (plan.Desired, bool) { return n.desired, true }

func (n *node) Drops(_ context.Context, packets []firewall.Packet) ([][]firewall.Chain, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	return slices.Repeat([][]firewall.Chain{n.chains}, len(packets)), nil
}

func (n *node) recordChange(key netstate.Key) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Contains(n.changed, key) {
		n.changed = append(n.changed, key)
	}
}

// runWith replaces the firewall, waits for several searches, and returns what the Checker has reported meanwhile.
func (n *node) runWith(chains []firewall.Chain, err error) []netstate.Key {
	n.mu.Lock()
	n.chains, n.err, n.changed = chains, err, nil
	n.mu.Unlock()
	statetest.Advance(4 * maxPause)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

func TestFilterReachesOnlyTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("2001:db8::100")}, Protocol: netstate.TCP, Port: 80}
		n := &node{desired: plan.Desired{Stored: plan.Stored{Key: service.Key, State: netstate.New()}}}
		server := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr("2001:db8::22"), Port: 80}
		n.desired.State.Destinations[server] = netstate.Destination{Method: netstate.DR, Weight: 1}
		env := statetest.NewEnv(1, &peers.Set{})
		env.Changed = n.recordChange
		env.Reevaluate = func() { t.Error("the result has reached the election") }
		checker := New(env, n, n)
		go checker.Run(t.Context())

		filter := []firewall.Chain{{Family: "inet", Table: "firewalld", Name: "prerouting", ReversePath: true}}
		vipAndDirector := []netstate.Key{service.Key, {}}
		for _, step := range []struct {
			name     string
			chains   []firewall.Chain
			err      error
			changed  []netstate.Key
			filtered bool
		}{
			{name: "another kind of chain", chains: []firewall.Chain{{Name: "input"}}},
			{name: "a filter drops", chains: filter, changed: vipAndDirector, filtered: true},
			{name: "it still drops", chains: filter, filtered: true},
			{name: "the firewall is unreadable", err: errors.New("timed out"), filtered: true},
			{name: "the filter is removed", changed: vipAndDirector},
		} {
			if changed := n.runWith(step.chains, step.err); !slices.Equal(changed, step.changed) {
				t.Errorf("%s: changed %v, want %v", step.name, changed, step.changed)
			}
			if filter := checker.OfService(service); (filter.Message != "") != step.filtered || checker.Worst() != filter {
				t.Errorf("%s: the service has %+v, and the director %+v", step.name, filter, checker.Worst())
			}
		}
	})
}
