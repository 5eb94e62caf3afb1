package election

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Directors that start together get their groups by rendezvous hash. A failure moves only the
// affected director's groups, each to the next in rank. A director that returns gets none.
func TestEqualDirectorsShareGroupsByRank(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Latency must be well below rankDelay for ranks to decide.
		w := newFastWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 5).Draw(t, "nodes"), rapid.IntRange(1, 4).Draw(t, "groups"), rankDelay/5)
		placement := map[*group]*node{}
		w.run(3 * duration)
		for _, g := range w.groups {
			placement[g] = g.preferred()
		}
		w.expectPlacement(t, placement)
		for range rapid.IntRange(0, 8).Draw(t, "events") {
			n, g := w.anyNode(t), w.anyGroup(t)
			moved, vacated := map[*group]bool{}, false
			switch event := rapid.SampledFrom([]string{"crash", "leave", "start", "vacate", "delete"}).Draw(t, "event"); {
			case event == "start" && !n.running:
				n.start()
			case event == "crash" && w.hasRunningPeer(n):
				moved = w.held(n, placement)
				n.crash()
			case event == "leave" && n.running && w.hasRunningPeer(n):
				moved = w.held(n, placement)
				n.terminating = true
				w.after(2*time.Second, n.crash)
			case event == "vacate":
				vacated, moved[g] = true, true
				g.vacate()
			case event == "delete":
				moved[g] = true
				g.remove()
			}
			for end := w.now.Add(3 * duration); w.now.Before(end); {
				w.run(tick)
				for g, n := range placement {
					if !moved[g] && (len(g.announcers()) != 1 || g.announcers()[0].node != n) {
						t.Fatalf("%s moved from %s at %s without cause: %v", g.name, n.name, w.now.Sub(testStart), w.state())
					}
				}
			}
			for g := range moved {
				switch {
				case !placement[g].running:
					placement[g] = g.preferred()
				case vacated:
					// The holder and the best candidate race for it.
					placement[g] = w.holders(t)[slices.Index(w.groups, g)].node
				}
			}
			w.expectPlacement(t, placement)
		}
	})
}

// preferred returns the running director with the highest hash for the group.
func (g *group) preferred() *node {
	running := slices.DeleteFunc(slices.Clone(g.w.nodes), func(n *node) bool { return !n.running })
	return slices.MaxFunc(running, func(a, b *node) int {
		x, y := sha256.Sum256([]byte(g.name+"\x00"+a.name)), sha256.Sum256([]byte(g.name+"\x00"+b.name))
		return bytes.Compare(x[:], y[:])
	})
}

// hasRunningPeer reports whether another director is running and not terminating.
func (w *world) hasRunningPeer(n *node) bool {
	return slices.ContainsFunc(w.nodes, func(m *node) bool { return m != n && m.running && !m.terminating })
}

// held returns the groups that the director holds.
func (w *world) held(n *node, placement map[*group]*node) map[*group]bool {
	held := map[*group]bool{}
	for g, holder := range placement {
		if holder == n {
			held[g] = true
		}
	}
	return held
}

// expectPlacement checks who holds the groups.
func (w *world) expectPlacement(t *rapid.T, placement map[*group]*node) {
	t.Helper()
	for _, p := range w.holders(t) {
		if placement[p.group] != p.node {
			t.Fatalf("%s announces %s, want %s: %v", p.name, p.group.name, placement[p.group].name, w.state())
		}
	}
}

// All kernels reject the same VIPs, but fail and recover at different times.
func TestEquallyImpairedDirectorsMoveNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		before := w.settle(t)
		for _, impaired := range []bool{true, false} {
			for _, n := range w.nodes {
				delay := time.Duration(rapid.IntRange(0, 2500).Draw(t, "delay")) * time.Millisecond
				w.after(delay, func() { n.impair(impaired) })
			}
			for end := w.now.Add(4 * impairedGrace); w.now.Before(end); {
				w.run(tick)
				if got := w.holders(t); !slices.Equal(got, before) {
					t.Fatalf("the announcer changed at %s: %v", w.now.Sub(testStart), w.state())
				}
			}
		}
	})
}

// Each new holder becomes impaired, and the previous one recovers. The group must stop moving.
func TestFlappingImpairmentIsRateLimited(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 3).Draw(t, "nodes"), 1)
		before := w.settle(t)
		first := before[0].tracker.cache.lease.Epoch
		for end := w.now.Add(movesWindow); w.now.Before(end); {
			for _, n := range w.nodes {
				n.impair(n == w.holders(t)[0].node)
			}
			w.run(2 * impairedGrace)
		}
		if moves := w.holders(t)[0].tracker.cache.lease.Epoch - first; moves < 2 || moves > maxMoves {
			t.Fatalf("the group moved %d times in %s", moves, movesWindow)
		}
	})
}
