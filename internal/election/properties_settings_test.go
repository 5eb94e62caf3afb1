package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func changeDuration(w *world, _ *node, _ *group) { w.configure(settings[w.rand.IntN(len(settings))]) }

// reconfigure changes the pool's LeaseDuration, and runs until some or all directors have seen it.
func (w *world) reconfigure(t *rapid.T) {
	w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
	w.run(time.Duration(rapid.Int64Range(0, int64(2*maxPropagation)).Draw(t, "learning")))
}

// The duration changes repeatedly, and each director sees each change at a different time.
func TestLeaseDurationChangeMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		before := w.settle(t)
		for range rapid.IntRange(1, 8).Draw(t, "changes") {
			w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
			w.expectHolders(t, before, time.Duration(rapid.IntRange(0, 30_000).Draw(t, "period"))*time.Millisecond)
		}
		if w.overlap() > 0 || w.violation != "" {
			t.Fatalf("two directors announced for %s: %s", w.overlap(), w.violation)
		}
	})
}

// The holder may have sent a renewal with the new duration without learning its outcome. It keeps
// announcing until it sees the next holder announce.
func TestHolderLosesAPIServerDuringLeaseDurationChange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		before := w.settle(t)[0].node
		w.reconfigure(t)
		w.run(time.Duration(rapid.IntRange(0, 20_000).Draw(t, "period")) * time.Millisecond)
		w.reconfigure(t)
		before.disconnected = true
		w.expectReplaced(t, before, settings[len(settings)-1]+2*time.Second)
	})
}

// The API server comes and goes meanwhile.
func TestLoneHolderSurvivesLeaseDurationChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"), 1, 1)
		before := w.settle(t)
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
			w.expectHolders(t, before, time.Duration(rapid.IntRange(0, 3000).Draw(t, "until it is cut off or not"))*time.Millisecond)
			w.nodes[0].disconnected = !w.nodes[0].disconnected
			w.expectHolders(t, before, time.Duration(rapid.IntRange(0, 70_000).Draw(t, "period"))*time.Millisecond)
		}
	})
}

// TestOutageMovesNothing rarely draws this case: the outage starts when only some directors have
// seen a change, and ends at about the time when the Lease expires.
func TestShortOutageWithMixedLeaseDurations(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := newFastWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 3).Draw(t, "nodes"), 1, 20*time.Millisecond)
		before := w.settle(t)
		w.randomPhase(t)
		for _, n := range w.nodes {
			n.setting = rapid.SampledFrom(settings).Draw(t, "LeaseDuration")
		}
		w.expectHolders(t, before, time.Duration(rapid.IntRange(0, 100).Draw(t, "until the outage"))*time.Millisecond)
		w.setOutage(true)
		w.expectHolders(t, before, time.Duration(w.rand.Int64N(int64(2*duration))))
		w.setOutage(false)
		w.expectHolders(t, before, 2*duration)
	})
}
