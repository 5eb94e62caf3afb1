package selfcheck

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
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// node is the firewall of a running Checker, and records what that reports.
type node struct {
	checker *Checker

	mu          sync.Mutex
	chains      []firewall.Chain
	err         error
	counts      vipprobe.Counts
	changed     []netstate.Key
	evaluations int
}

func (n *node) Drops(_ context.Context, packets []firewall.Packet) ([][]firewall.Chain, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return nil, n.err
	}
	return slices.Repeat([][]firewall.Chain{n.chains}, len(packets)), nil
}

func (n *node) Counts(_ context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]vipprobe.Counts, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts.Arrived += 10
	if len(n.chains) == 0 {
		n.counts.Accepted += 10
	}
	all := map[netstate.ServiceKey]vipprobe.Counts{}
	for _, service := range services {
		all[service] = n.counts
	}
	return all, nil
}

// startNode must be called in a synctest bubble.
func startNode(t *testing.T, store Store, vips ...netip.Addr) *node {
	n := &node{}
	env := statetest.NewEnv(1, &peers.Set{})
	env.Changed = func(key netstate.Key) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if !slices.Contains(n.changed, key) {
			n.changed = append(n.changed, key)
		}
	}
	env.Reevaluate = func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.evaluations++
	}
	n.checker = New(env, Config{Firewall: n, Store: store, Sample: func(int) []netip.Addr { return vips }})
	go n.checker.Run(t.Context(), nil)
	return n
}

// runWith replaces the firewall, waits for several searches, and returns what the Checker has reported meanwhile.
func (n *node) runWith(chains []firewall.Chain, err error) (changed []netstate.Key, evaluations int) {
	n.mu.Lock()
	n.chains, n.err, n.changed, n.evaluations = chains, err, nil, 0
	n.mu.Unlock()
	statetest.Advance(4 * searchInterval)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed, n.evaluations
}

func TestFirewallChangeReachesTheStatusAndTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNode(t, &fakeWorker{}, web.Key.Addr)
		dropping := []firewall.Chain{{Family: "inet", Table: "filter", Name: "input"}}
		for _, step := range []struct {
			name    string
			chains  []firewall.Chain
			changed []netstate.Key
		}{
			{"no firewall", nil, nil},
			{"a chain drops", dropping, []netstate.Key{web.Key}},
			{"it still drops", dropping, nil},
			{"it is removed", nil, []netstate.Key{web.Key}},
		} {
			changed, evaluations := n.runWith(step.chains, nil)
			if !slices.Equal(changed, step.changed) || evaluations != len(step.changed) {
				t.Errorf("%s: changed %v with %d evaluations, want %v with one for each", step.name, changed, evaluations, step.changed)
			}
			if _, dropped := n.checker.Dropped()[web]; dropped != (step.chains != nil) {
				t.Errorf("%s: dropped = %t", step.name, dropped)
			}
		}
	})
}

// onePlan is a Store with the plan of one VIP.
type onePlan struct {
	Store
	desired plan.Desired
}

func (s onePlan) Keys() []netstate.Key                   { return []netstate.Key{s.desired.Key} }
func (s onePlan) Plan(netstate.Key) (plan.Desired, bool) { return s.desired, true }

func TestReversePathFilterReachesTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("2001:db8::100")}, Protocol: netstate.TCP, Port: 80}
		desired := plan.Desired{Stored: plan.Stored{Key: service.Key, State: netstate.New()}}
		server := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr("2001:db8::22"), Port: 80}
		desired.State.Destinations[server] = netstate.Destination{Method: netstate.DR, Weight: 1}
		n := startNode(t, onePlan{desired: desired})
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
			changed, evaluations := n.runWith(step.chains, step.err)
			if !slices.Equal(changed, step.changed) || evaluations > 0 {
				t.Errorf("%s: changed %v with %d evaluations, want %v with none", step.name, changed, evaluations, step.changed)
			}
			result := n.checker.ReversePath
			if filter := result.OfService(service); (filter.Message != "") != step.filtered || result.Worst() != filter {
				t.Errorf("%s: the service has %+v, and the director %+v", step.name, filter, result.Worst())
			}
		}
	})
}
