package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func configuring(w *world, _ *node, _ *group) { w.configure(settings[w.rand.IntN(len(settings))]) }

// reconfigure changes the pool's LeaseDuration, and lets some directors learn of it, or
// all.
func (w *world) reconfigure(t *rapid.T) {
	w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
	w.run(time.Duration(rapid.Int64Range(0, int64(2*telling)).Draw(t, "learning")))
}

// TestAChangedLeaseDurationMovesNothing: somebody changes the pool's LeaseDuration again
// and again, and each director learns of it at another time. Whoever announces goes on.
func TestAChangedLeaseDurationMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := draw(t)
		before := w.settle(t)
		for range rapid.IntRange(1, 8).Draw(t, "changes") {
			w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
			w.stays(t, before, time.Duration(rapid.IntRange(0, 30_000).Draw(t, "while"))*time.Millisecond)
		}
		if w.overlap() > 0 || w.violation != "" {
			t.Fatalf("two directors announced for %s: %s", w.overlap(), w.violation)
		}
	})
}

// TestTheAPIServerMayGoAwayWhileTheLeaseDurationChanges: the holder may have sent a
// renewal by the new one and not know what became of it. It goes on until another one
// has taken the Lease, and stops when it hears that one.
func TestTheAPIServerMayGoAwayWhileTheLeaseDurationChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := draw(t)
		before := w.settle(t)[0].node
		w.reconfigure(t)
		w.run(time.Duration(rapid.IntRange(0, 20_000).Draw(t, "while")) * time.Millisecond)
		w.reconfigure(t)
		before.cut = true
		w.replaces(t, before, settings[len(settings)-1]+2*time.Second)
	})
}

// TestALoneHolderNeverStopsForAChangedLeaseDuration, whether the API server comes or
// goes.
func TestALoneHolderNeverStopsForAChangedLeaseDuration(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"), 1, 1)
		before := w.settle(t)
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			w.configure(rapid.SampledFrom(settings).Draw(t, "LeaseDuration"))
			w.stays(t, before, time.Duration(rapid.IntRange(0, 3000).Draw(t, "until it is cut off or not"))*time.Millisecond)
			w.nodes[0].cut = !w.nodes[0].cut
			w.stays(t, before, time.Duration(rapid.IntRange(0, 70_000).Draw(t, "while"))*time.Millisecond)
		}
	})
}

// TestAShortOutageMovesNothingWhileOnlySomeKnowTheLeaseDuration concentrates on a case that
// TestNobodyLosesAGroupForTheAPIServersAbsence rarely draws: the outage starts when only some
// directors have learned a change, and ends at about the time when the Lease expires.
func TestAShortOutageMovesNothingWhileOnlySomeKnowTheLeaseDuration(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := newFastWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 3).Draw(t, "nodes"), 1, 20*time.Millisecond)
		before := w.settle(t)
		w.moment(t)
		for _, n := range w.nodes {
			n.setting = rapid.SampledFrom(settings).Draw(t, "LeaseDuration")
		}
		w.stays(t, before, time.Duration(rapid.IntRange(0, 100).Draw(t, "until the outage"))*time.Millisecond)
		w.away(true)
		w.stays(t, before, time.Duration(w.rand.Int64N(int64(2*duration))))
		w.away(false)
		w.stays(t, before, 2*duration)
	})
}
