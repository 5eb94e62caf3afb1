package programmer

import (
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestDirectorsKnownReconcilesOnlyWaitingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.setHealth(rs1, health.Up)
		b.run(t)
		waiting, other := plantest.WithMarks(plantest.Plan(vip1, rs1)), plantest.Plan(vip2, rs1)
		b.Program(waiting)
		b.Program(other)
		synctest.Wait()
		if services := b.fake.State().Services; len(services) != 1 {
			t.Fatalf("services before the directors are known = %v, want 1", services)
		}
		before := len(b.faulty.Calls())
		b.SetDirectorsKnown(true)
		synctest.Wait()
		if services := b.fake.State().Services; len(services) != 2 {
			t.Errorf("services afterward = %v, want 2", services)
		}
		for _, call := range b.faulty.Calls()[before:] {
			if call.Key == other.Key {
				t.Errorf("kernel call for %s, which was not waiting: %+v", other.Key, call)
			}
		}
		before = len(b.faulty.Calls())
		b.SetDirectorsKnown(false)
		b.SetDirectorsKnown(true)
		synctest.Wait()
		if calls := b.faulty.Calls()[before:]; len(calls) > 0 {
			t.Errorf("kernel calls without waiting keys: %+v", calls)
		}
	})
}
