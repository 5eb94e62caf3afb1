package election

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A holder loses its link while its peers cannot reach the API server, or have just restarted. One
// of them takes over as soon as it can, even if the old holder has lost the API server by then.
func TestUnfitHolderLeavesLeaseToSlowSuccessor(t *testing.T) {
	t.Parallel()
	t.Run("its link is down", func(t *testing.T) {
		rapid.Check(t, func(t *rapid.T) {
			w := drawWorld(t)
			w.maxLatency = 20 * time.Millisecond
			w.expectSlowSuccession(t, func(n *node) { n.unfit, n.host.unplugged = true, true })
		})
	})
	t.Run("it is isolated", func(t *testing.T) {
		rapid.Check(t, func(t *rapid.T) {
			drawGossipWorld(t, 20*time.Millisecond).expectSlowSuccession(t, func(n *node) { n.host.unplugged = true })
		})
	})
}

func (w *world) expectSlowSuccession(t *rapid.T, fails func(*node)) {
	t.Helper()
	before := w.settle(t)[0].node
	w.randomPhase(t)
	restarted := rapid.Bool().Draw(t, "restarted")
	for _, n := range w.nodes {
		n.disconnected = n != before
	}
	fails(before)
	w.run(time.Duration(rapid.IntRange(0, 10_000).Draw(t, "slow")) * time.Millisecond)
	for _, n := range w.nodes {
		if n != before && restarted {
			n.crash()
			n.start()
		}
	}
	holds := slices.ContainsFunc(w.groups, func(g *group) bool { return recordOf(g.lease).holder == before.name })
	before.disconnected = !holds && rapid.Bool().Draw(t, "the holder is cut off")
	for _, n := range w.nodes {
		n.disconnected = n == before && n.disconnected
	}
	// A request that times out, a read, and the rank delays.
	w.awaitAnnounced(t, duration/3+time.Second)
}

// The link recovers, and no peer has taken over, because they are dead or cannot reach the API
// server.
func TestRecoveredHolderResumesAtOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		holders := w.settle(t)
		before := holders[0].node
		w.randomPhase(t)
		for _, n := range w.nodes {
			switch {
			case n == before:
				n.unfit, n.host.unplugged = true, true
			case rapid.Bool().Draw(t, "dead"):
				n.crash()
			default:
				n.disconnected = true
			}
		}
		w.run(time.Duration(rapid.IntRange(0, 20_000).Draw(t, "down")) * time.Millisecond)
		before.unfit, before.host.unplugged = false, false
		for _, p := range holders {
			if p.node == before && !p.announces() {
				t.Fatalf("%s does not announce %s: %v", p.name, p.group.name, w.state())
			}
		}
		w.run(duration)
		for _, p := range holders {
			if p.node == before && !p.decision.Confirmed {
				t.Fatalf("%s does not hold %s: %v", p.name, p.group.name, w.state())
			}
		}
	})
}

// The whole L2 network fails, but all directors reach the API server. Each holder tries a handover,
// but the group must not circulate. It is announced as soon as the network is back.
func TestL2OutageMovesGroupRarely(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		before := w.settle(t)[0].tracker.cache.lease.Epoch
		for _, n := range w.nodes {
			n.host.unplugged = true
		}
		w.run(2*handoverBackoff + time.Duration(rapid.IntRange(0, 30_000).Draw(t, "period"))*time.Millisecond)
		if moves := recordOf(w.groups[0].lease).epoch - before; moves > 3 {
			t.Fatalf("the group moved %d times: %v", moves, w.state())
		}
		for _, n := range w.nodes {
			n.host.unplugged = false
		}
		w.awaitAnnounced(t, tick)
	})
}
