package programmer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestPortIsClosedOnlyForASchedulerThatExists(t *testing.T) {
	for name, newPlan := range map[string]func() plan.Desired{
		"unmarked": func() plan.Desired { return plantest.Plan(vip1, rs1) },
		"marked":   func() plan.Desired { return plantest.WithMarks(plantest.Plan(vip1, rs1)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, leftovers(t, newPlan().State))
				closings := func() int {
					return len(slices.DeleteFunc(b.fake.Applied(), func(op netstate.Op) bool {
						change, isGuard := op.(netstate.GuardChange)
						return !isGuard || change.Verb != netstate.Del
					}))
				}
				b.SetDirectorsKnown(true)
				b.run(t)
				changed := newPlan()
				for k := range changed.State.Services {
					changed.State.Services[k] = netstate.Service{Scheduler: "twos"}
				}
				b.Program(changed)
				time.Sleep(10 * time.Minute)
				synctest.Wait()
				wantRefused(t, b, plantest.Web(vip1))
				if got := closings(); got != 0 {
					t.Fatalf("the port was closed %d times for a missing scheduler", got)
				}

				b.fake.SetScheduler("twos", kerneltest.Present)
				time.Sleep(time.Minute)
				synctest.Wait()
				expect(t, b.fake, changed.State)
				if got := closings(); got != 1 {
					t.Errorf("the port was closed %d times for the change, want 1", got)
				}
			})
		})
	}
}
