package programmer

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// checkIndex compares the index with one rebuilt from scratch. Every harness calls it on each
// notification.
func checkIndex(t *testing.T, w *Store) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.entries) > auditSample {
		return // The total cost would be quadratic.
	}
	var want index
	for key, e := range w.entries {
		want.replace(key, &entry{}, e.summarize())
	}
	for i := range traits {
		if got, want := w.index.with[i].list(), want.with[i].list(); !slices.Equal(got, want) {
			t.Errorf("the index has %v with trait %d, want %v", got, i, want)
		}
	}
	if got := w.index; got.services != want.services || got.destinations != want.destinations || got.quorumsLost != want.quorumsLost {
		t.Errorf("the index is %+v, want %+v", got, want)
	}
}

func TestChangingOneKeyKeepsOtherSerials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		serials := func() (all []uint64) {
			for serial := range b.Store.Plans() {
				all = append(all, serial)
			}
			return all
		}
		b.Program(plantest.Plan(vip1, rs1))
		b.Program(plantest.Plan(vip2, rs1))
		synctest.Wait()
		before := serials()
		clear(b.Store.Managed()) // Callers may modify the result.
		b.Program(plantest.Plan(vip2, rs1, rs2))
		synctest.Wait()
		if served := b.Store.Managed(); !slices.Equal(served, []netstate.Key{vip1, vip2}) {
			t.Errorf("managed keys = %v", served)
		}
		if now := serials(); now[0] != before[0] || slices.Contains(before, now[1]) {
			t.Errorf("serials = %v, were %v; want only the second to change", now, before)
		}
	})
}

func TestStoreLifecycleOfAKey(t *testing.T) {
	s := &Store{entries: map[netstate.Key]*entry{}}
	start := func() *job { return s.startJobs([]netstate.Key{vip1}, settings{})[0] }
	programmed := Outcome{Programmed: true, forwards: true, State: plantest.Plan(vip1, rs1).State}

	s.setPlan(plantest.Plan(vip1), true)
	stale := start()
	s.setPlan(plantest.Plan(vip1, rs1), true)
	s.finishJob(stale, programmed, nil, true)
	if outcome, _ := s.Outcome(vip1); outcome.Programmed || s.MayAnnounce(vip1) || len(outcome.State.Services) != 1 {
		t.Errorf("outcome after a stale job = %+v, want only the observed state", outcome)
	}
	if _, notify := s.finishJob(start(), programmed, nil, true); !notify || !s.MayAnnounce(vip1) {
		t.Errorf("after a current job: notify = %t, MayAnnounce = %t", notify, s.MayAnnounce(vip1))
	}
	checkIndex(t, s)

	orphan := start()
	s.reset()
	if _, notify := s.finishJob(orphan, programmed, nil, true); notify || len(s.Announceable()) > 0 {
		t.Errorf("a job from before the reset took effect: notify = %t, announceable = %v", notify, s.Announceable())
	}
}
