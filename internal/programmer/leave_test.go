package programmer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestWithdrawnVIPLingers(t *testing.T) {
	for name, adoptedOnly := range map[string]bool{"planned": false, "adopted": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want := plantest.Plan(vip1, rs1)
				b := newHarness(t, leftovers(t, want.State))
				b.Adopt([]netstate.Key{vip1})
				b.run(t)
				if !adoptedOnly {
					b.Program(want)
					synctest.Wait()
				}
				b.Leave(vip1)
				if len(b.Store.Announceable()) > 0 || len(b.Store.Managed()) > 0 {
					t.Error("a leaving VIP is announced")
				}
				time.Sleep(LingerTime - time.Second)
				synctest.Wait()
				expect(t, b.fake, want.State)
				b.Leave(vip1) // A second call does not extend the time.
				time.Sleep(time.Second)
				synctest.Wait()
				expect(t, b.fake)
				if _, known := b.Store.Outcome(vip1); known {
					t.Error("a removed key still has an outcome")
				}
			})
		})
	}
}

func TestLingerTimeRestartsAfterANewPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		want := plantest.Plan(vip1, rs1)
		b.Program(want)
		b.Leave(vip1)
		time.Sleep(LingerTime / 2)
		b.Program(want)
		synctest.Wait()
		b.Leave(vip1)
		time.Sleep(LingerTime - time.Second)
		synctest.Wait()
		expect(t, b.fake, want.State)
		time.Sleep(time.Second)
		synctest.Wait()
		expect(t, b.fake)
	})
}
