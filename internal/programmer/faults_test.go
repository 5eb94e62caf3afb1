package programmer

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// transition changes the plan of vip1. A zero plan stands for none.
type transition struct{ from, to plan.Desired }

// run fails one call of the kernel, numbered from 1. It returns the kernel's final state and the number of calls.
func (c transition) run(t *testing.T, number int, fault kerneltest.Fault) (fake *kerneltest.Fake, calls int) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.fake.SetScheduler("twos", kerneltest.Present)
		b.SetDirectorsKnown(true)
		b.run(t)
		// An audit would hide a missing retry, so the test runs between two.
		time.Sleep(AuditInterval / 10)
		if c.from.Key == vip1 {
			b.Program(c.from)
		}
		if c.to.Key != vip1 {
			b.Leave(vip1)
			time.Sleep(LingerTime - time.Millisecond)
		}
		synctest.Wait()
		failed := make(chan kerneltest.Call, 1)
		b.faulty.Script(func(call kerneltest.Call) kerneltest.Fault {
			if call.Key != vip1 {
				return kerneltest.None
			}
			if calls++; calls != number {
				return kerneltest.None
			}
			failed <- call
			return fault
		})
		if c.to.Key == vip1 {
			b.Program(c.to)
		}
		if number > 0 {
			call := <-failed
			synctest.Wait()
			// A second timer can retry at once, so the current outcome may no longer have the error.
			if len(b.failures) == 0 || b.failures[0].Programmed || !errors.Is(b.failures[0].Err, errBroken) {
				t.Errorf("after the failure of %+v, the worker reported %+v", call, b.failures)
			}
		}
		time.Sleep(AuditInterval / 2)
		synctest.Wait()
		if failures := b.Store.Failures(); len(failures) > 0 {
			t.Errorf("failures after the retry: %v", failures)
		}
		fake = b.fake
	})
	return fake, calls
}

func TestEachFailedCallIsReportedAndRetried(t *testing.T) {
	for name, c := range map[string]transition{
		"create":          {to: plantest.WithAlt(plantest.Plan(vip1, rs1, rs2), rs1)},
		"add a server":    {plantest.Plan(vip1, rs1), plantest.Plan(vip1, rs1, rs2)},
		"change services": {plantest.WithAlt(plantest.Plan(vip1, rs1), rs1), plantest.ScheduledBy("rr", vip1, rs1)},
		"switch to marks": {plantest.Plan(vip1, rs1), plantest.WithMarks(plantest.Plan(vip1, rs1))},
		"remove":          {from: plantest.Plan(vip1, rs1)},
	} {
		t.Run(name, func(t *testing.T) {
			undisturbed, calls := c.run(t, 0, kerneltest.None)
			if calls == 0 {
				t.Fatal("the transition makes no call")
			}
			for number := 1; number <= calls; number++ {
				for kind, fault := range map[string]kerneltest.Fault{"fails": kerneltest.Fail, "loses its reply": kerneltest.LoseReply} {
					t.Run(fmt.Sprintf("call %d %s", number, kind), func(t *testing.T) {
						fake, _ := c.run(t, number, fault)
						expect(t, fake, undisturbed.State())
					})
				}
			}
		})
	}
}
