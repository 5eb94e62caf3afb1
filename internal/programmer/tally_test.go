package programmer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// wantTrueTally counts all entries anew. Each bench calls it whenever its worker tells of a change.
func wantTrueTally(t *testing.T, w *Worker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.entries) > readWhole {
		return // It would cost the square of them.
	}
	var want tally
	for key, e := range w.entries {
		want.replace(key, &entry{}, e.summarize())
	}
	for i := range traits {
		if got, want := w.tally.with[i].list(), want.with[i].list(); !slices.Equal(got, want) {
			t.Errorf("the tally has %v with trait %d, want %v", got, i, want)
		}
	}
	if got := w.tally; got.services != want.services || got.destinations != want.destinations || got.quorumsLost != want.quorumsLost {
		t.Errorf("the tally is %+v, want %+v", got, want)
	}
}

func TestAChangeOfOneKeyLeavesListsAndOtherPlansAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		b.run(t)
		serials := func() (all []uint64) {
			for serial := range b.Plans() {
				all = append(all, serial)
			}
			return all
		}
		b.Program(desired(vip1, rs1))
		b.Program(desired(vip2, rs1))
		synctest.Wait()
		before := serials()
		clear(b.Served()) // as those do who pick from it
		b.Program(desired(vip2, rs1, rs2))
		synctest.Wait()
		if served := b.Served(); !slices.Equal(served, []netstate.Key{vip1, vip2}) {
			t.Errorf("%v are served", served)
		}
		if now := serials(); now[0] != before[0] || slices.Contains(before, now[1]) {
			t.Errorf("the plans have the numbers %v and had %v, want a new one for the second alone", now, before)
		}
	})
}
