package programmer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestFlushedServicesAreRestoredImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		one, two := plantest.Plan(vip1, rs1, rs2), plantest.Plan(vip2, rs1)
		b.Program(one)
		b.Program(two)
		synctest.Wait()
		b.fake.Mutate(func(s netstate.State) {
			clear(s.Services)
			clear(s.Destinations)
		})
		time.Sleep(watchInterval)
		synctest.Wait()
		expect(t, b.fake, one.State, two.State)
	})
}

// The director has only its checkpoint, and the guard shows which services existed.
func TestFlushIsRepairedWithoutTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := plantest.Plan(vip1, rs1)
		flushed := want.State.Clone()
		clear(flushed.Services)
		clear(flushed.Destinations)
		b := newHarness(t, leftovers(t, flushed))
		b.Adopt([]netstate.Key{vip1})
		b.run(t)
		b.Restore(want)
		synctest.Wait()
		expect(t, b.fake, want.State)
	})
}
