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

func TestEgressOfAKeyWithoutPlanStaysAndBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel := kerneltest.NewFake()
		b := newHarness(t, kernel)
		b.run(t)
		planned := func(key netstate.Key, last uint16) plan.Desired {
			desired := plantest.Plan(key, rs1)
			desired.Egress = []netstate.EgressReturn{{VIP: key.Addr, Ports: netstate.SourcePorts{First: 4096, Last: last}, Delivery: rs2}}
			return desired
		}
		expect := func(want ...uint16) {
			t.Helper()
			time.Sleep(time.Second)
			returns, _ := kernel.Egress(t.Context())
			var got []uint16
			for _, r := range returns {
				got = append(got, r.Ports.Last)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("the ranges end at %v, want %v", got, want)
			}
		}
		b.Program(planned(vip1, 5000))
		b.Program(planned(vip2, 6000))
		expect(5000, 6000)
		keys := b.Forget() // A restart.
		b.runBatch(t.Context(), keys...)
		b.Adopt(keys)
		b.Program(planned(vip1, 5001))
		expect(5001, 6000)
		b.Program(plantest.Plan(vip2, rs1))
		expect(5001)
	})
}
