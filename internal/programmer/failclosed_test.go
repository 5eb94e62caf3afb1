package programmer

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var (
	opensWeb   = netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: 80}
	proxiesWeb = netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: 80, Proxied: true}
	refusesWeb = netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: 80, Refused: "10.0.0.0-10.0.0.255"}
)

func withEntries(entries ...netstate.GuardKey) plan.Desired {
	d := plantest.Plan(vip1, rs1)
	for _, entry := range entries {
		d.State.Guard[entry] = netstate.Present{}
	}
	return d
}

func TestRetriesNeverOpenAServiceWithoutSourceRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(withEntries(proxiesWeb))
		synctest.Wait()
		b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
			change, isGuard := c.Op.(netstate.GuardChange)
			switch {
			case !isGuard || change.Verb == netstate.Del:
			case change.Entry == refusesWeb:
				return kerneltest.Fail
			default:
				t.Errorf("%s while the source ranges are missing", change)
			}
			return kerneltest.None
		})
		restricted := withEntries(proxiesWeb, refusesWeb)
		b.Program(restricted)
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, entry := range []netstate.GuardKey{opensWeb, proxiesWeb} {
			if _, open := b.fake.State().Guard[entry]; open {
				t.Errorf("the guard still has %s", entry)
			}
		}
		if refused := b.Store.PersistentFailures(); len(refused) != 1 || !errors.Is(refused[0].Err, ErrSourceRangesNotEnforced) || !errors.Is(refused[0].Err, errBroken) {
			t.Errorf("refused keys are %v, want one with the source ranges and the cause", refused)
		}

		b.faulty.Script(nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		expect(t, b.fake, restricted.State)
	})
}

func TestServicesThatNeedTheGuardAreNotForwardedWithoutIt(t *testing.T) {
	marksWeb := netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: 80, Marked: true}
	for _, entry := range []netstate.GuardKey{refusesWeb, marksWeb} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, kerneltest.NewFake())
			missing := kmod.Missing{Name: GuardModule}
			b.SetMissingModules([]kmod.Missing{missing})
			b.run(t)
			b.Program(withEntries(entry))
			synctest.Wait()
			expect(t, b.fake)
			if outcome, _ := b.Store.Outcome(vip1); b.Store.MayAnnounce(vip1) || !errors.Is(outcome.ServiceErrors[plantest.Web(vip1)], missing) {
				t.Errorf("with %s: may announce %t, error %v", entry, b.Store.MayAnnounce(vip1), outcome.Err)
			}
		})
	}
}
