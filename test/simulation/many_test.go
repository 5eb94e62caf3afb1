package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/simulation"
	"github.com/lvs-operator/lvs-operator/internal/election"
)

// TestSevenDirectors checks that exactly one of many standbys takes over, and only from a dead node.
func TestSevenDirectors(t *testing.T) {
	// The Lease is as long as the API allows, so that an early takeover is far from its expiry.
	options := simulation.Options{Directors: 7, Election: election.Settings{LeaseDuration: time.Minute, Preemption: election.Preemption{Never: true}}}
	run(t, "the holder is silent", options, func(t *testing.T, p *pool, first, _ *node) {
		if moves := leaseMoves(p); moves > 1 {
			t.Errorf("the Lease moved %d times while the directors started", moves)
		}
		wantStableWhileSilent(t, p, func() func() { return first.Cut(simulation.Gossip) })
		wantStableWhileSilent(t, p, first.Pause)
	})
	run(t, "the holder is cut off and returns, and its successor loses power", options, func(t *testing.T, p *pool, first, _ *node) {
		var heal, boot func()
		second := wantOneSuccessor(t, p, func() { heal = first.Cut(simulation.All) })
		moves := leaseMoves(p)
		wantRejoined(t, p, heal, second)
		if leaseMoves(p) != moves {
			t.Error("the Lease moved when its former holder returned")
		}
		wantOneSuccessor(t, p, func() { boot = second.PowerOff() })
		boot()
		second.Start()
	})
}

// wantOneSuccessor runs a failure of the holder. One standby must take over before the Lease expires, and no other
// may change its role.
func wantOneSuccessor(t *testing.T, p *pool, failure func()) (successor *node) {
	t.Helper()
	before := leaseMoves(p)
	p.WantShortOutage(t, takeoverBound, func() {
		successor = p.WantOneTakeover(t, func() {
			failure()
			time.Sleep(3 * time.Second) // A second successor would appear at once.
		}, "HolderDead")
	})
	p.AwaitActive(t, 0, successor)
	if moves := leaseMoves(p) - before; moves != 1 {
		t.Errorf("the Lease moved %d times, want once", moves)
	}
	return successor
}

// wantStableWhileSilent silences the holder's gossip until all standbys consider it dead. Its node still answers
// probes, so no role may change.
func wantStableWhileSilent(t *testing.T, p *pool, silence func() (restore func())) {
	t.Helper()
	holder := p.Holder()
	standbys := slices.DeleteFunc(slices.Clone(p.Directors), func(n *node) bool { return n == holder })
	p.WantStableRoles(t, func() {
		restore := silence()
		awaitGossip(t, len(standbys)-1, standbys...)
		time.Sleep(3 * time.Second)
		restore()
		p.AwaitSettled(t)
	})
}
