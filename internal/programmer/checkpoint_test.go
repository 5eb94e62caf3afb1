package programmer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// A checkpoint may be outdated. It must repair what another program has damaged, but must not reopen a port that a
// later plan has closed, or close one that it has opened.
func TestWhatAPlanFromTheCheckpointRepairs(t *testing.T) {
	plain := func() plan.Desired { return plantest.Plan(vip1, rs1) }
	marked := func() plan.Desired { return plantest.WithMarks(plain()) }
	twoPorts := func() plan.Desired { return withSecondPort(plain()) }
	restricted := func() plan.Desired { return withEntries(refusesWeb) }
	flushIPVS := func(s netstate.State) { clear(s.Services); clear(s.Destinations) }
	for name, tc := range map[string]struct {
		kernel, checkpoint func() plan.Desired
		damage             func(netstate.State)
		// waits means that the kernel stays as it is, until the API server confirms the plan.
		waits bool
	}{
		"a flush of IPVS":             {kernel: plain, checkpoint: plain, damage: flushIPVS},
		"a flush of marked services":  {kernel: marked, checkpoint: marked, damage: flushIPVS},
		"a deleted server":            {kernel: plain, checkpoint: plain, damage: func(s netstate.State) { clear(s.Destinations) }},
		"a flush of the guard":        {kernel: plain, checkpoint: plain, damage: func(s netstate.State) { clear(s.Guard) }},
		"lost source ranges":          {kernel: plain, checkpoint: restricted},
		"a deleted address":           {kernel: plain, checkpoint: plain, damage: func(s netstate.State) { clear(s.Addresses) }},
		"a port that has been closed": {kernel: plain, checkpoint: twoPorts, waits: true},
		"a VIP that has been removed": {kernel: func() plan.Desired { return plan.Desired{} }, checkpoint: plain, waits: true},
		"another scheduler":           {kernel: func() plan.Desired { return plantest.ScheduledBy("rr", vip1, rs1) }, checkpoint: plain, waits: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, leftovers(t, tc.kernel().State))
			if tc.damage != nil {
				b.fake.Mutate(tc.damage)
			}
			want := tc.checkpoint().State
			if tc.waits {
				want = b.fake.State()
			}
			b.SetDirectorsKnown(true)
			b.run(t)
			b.Restore(tc.checkpoint())
			advance(10 * time.Second)
			if ops := netstate.Diff(b.fake.State(), want); len(ops) > 0 {
				t.Errorf("%s: the kernel still needs %v", name, ops)
			}
			if outcome, _ := b.Store.Outcome(vip1); errors.Is(outcome.Err, ErrUnconfirmed) != tc.waits || len(b.Store.PersistentFailures()) > 0 {
				t.Errorf("%s: the error is %v, want it to wait without a failure: %t", name, outcome.Err, tc.waits)
			}
			b.Program(tc.checkpoint())
			if b.Restore(plantest.Plan(vip1)) {
				t.Errorf("%s: the checkpoint has replaced a confirmed plan", name)
			}
			synctest.Wait()
			expect(t, b.fake, tc.checkpoint().State)
		})
	}
}
