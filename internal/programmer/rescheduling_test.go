package programmer

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestSYNsAreRescheduledOnlyDuringAGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := netip.MustParseAddr("192.168.11.31")
		desired := podsOnNodes([]uint32{1})
		desired.State.Services[plantest.Web(vip1)] = netstate.Service{Scheduler: "wrr"}
		desired.Checks[plantest.Destination(vip1, podAddr(0, 0))] = []plan.Check{{
			Probe: health.Probe{Target: health.Target{Type: health.Node, Addr: node}}, OnFailure: "RemoveAfterGracePeriod",
		}}
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(desired)
		set := func(status health.Status) {
			b.setHealth(node, status)
			b.HealthChanged(desired.Key)
		}
		expect := func(when string, wantNode, wantRescheduling bool) {
			t.Helper()
			synctest.Wait()
			_, present := b.fake.State().Destinations[nodeDestination(0)]
			if present != wantNode || b.fake.Reschedules() != wantRescheduling {
				t.Errorf("%s: node present = %t, rescheduling = %t; want %t, %t", when, present, b.fake.Reschedules(), wantNode, wantRescheduling)
			}
		}
		for range 2 {
			set(health.Up)
			expect("while the node is up", true, false)
			set(health.Down)
			expect("after its failure", true, true)
		}
		time.Sleep(29 * time.Second)
		expect("after 29 s", true, true)
		time.Sleep(time.Second)
		expect("after 30 s", false, false)
	})
}
