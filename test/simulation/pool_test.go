package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/simulation"
)

// The bounds of docs/concepts/guarantees.md.
const (
	// takeoverBound is for a director that loses power or its link.
	takeoverBound = time.Second
	// electionBound is for a director that fails while gossip is blocked or the API server is unavailable.
	electionBound = 10 * time.Second
	// cutOffBound is for an active director that no longer reaches the real servers.
	cutOffBound = 10 * time.Second
	// partitionBound is for one director to announce on the router's side of a partition.
	partitionBound = 20 * time.Second
	// routerBound is for a router that has missed a takeover, from its return.
	routerBound = 2 * time.Second
	// leaseDuration is the pool's default.
	leaseDuration = 3 * time.Second
)

type (
	pool = simulation.Pool
	node = simulation.Node
	// scenario disturbs a settled pool whose first director is active. It must undo all faults.
	scenario func(t *testing.T, p *pool, active, standby *node)
)

// run runs a scenario on a new pool, which must settle afterward.
func run(t *testing.T, name string, options simulation.Options, s scenario) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		simulation.Run(t, options, func(t *testing.T, p *pool) {
			s(t, p, p.Directors[0], p.Directors[1])
			p.AwaitSettled(t)
		})
	})
}

func runOnPair(t *testing.T, name string, s scenario) {
	t.Helper()
	run(t, name, simulation.Options{Directors: 2}, s)
}

// wantSettledOn waits until the pool has settled, and fails the test unless a director is the active one.
func wantSettledOn(t *testing.T, p *pool, want *node) {
	t.Helper()
	if active := p.AwaitSettled(t); active != want {
		t.Errorf("%s is active, want %s", active, want)
	}
}

// awaitGossip waits until each of the directors sees n others alive.
func awaitGossip(t *testing.T, n int, directors ...*node) {
	t.Helper()
	simulation.Eventually(t, electionBound, "gossip has the desired number of members", func() bool {
		return !slices.ContainsFunc(directors, func(d *node) bool { return d.GossipMembers() != n })
	})
}

// awaitSingleAnnouncer returns the director that alone announces once a bound has passed, and for five more seconds.
func awaitSingleAnnouncer(t *testing.T, p *pool, bound time.Duration) *node {
	t.Helper()
	time.Sleep(bound)
	changes := p.Transitions(func() { time.Sleep(5 * time.Second) })
	announcers := p.Announcers()
	if len(announcers) != 1 || len(changes) > 0 {
		t.Fatalf("%v announce after the transitions %v, want one director and no transition", announcers, changes)
	}
	p.WantNeighborEntries(t, announcers[0])
	return announcers[0]
}

// wantNoActivation fails the test if a director becomes active during an event.
func wantNoActivation(t *testing.T, p *pool, n *node, event func()) {
	t.Helper()
	for _, transition := range p.Transitions(event) {
		if transition.Active && transition.Director == n.Name {
			t.Errorf("%s, want it to stay a standby", transition)
		}
	}
}

func leaseMoves(p *pool) int32 { return *p.Lease().Spec.LeaseTransitions }
