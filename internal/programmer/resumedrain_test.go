package programmer

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestResumedDrainEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		left, want  time.Duration
		connections uint32
	}{
		"with the drain of its predecessor": {left: 5 * time.Minute, want: 5 * time.Minute, connections: 1},
		"when no connection is bound":       {left: 5 * time.Minute, want: bindTime},
		"before any connection is bound":    {left: 10 * time.Second, want: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, kerneltest.NewFake())
				b.run(t)
				desired, service := plantest.Plan(vip1, rs1), plantest.Web(vip1)
				desired.Policies = map[netstate.ServiceKey]*plan.Policy{service: {Scale: 1, DrainTimeout: time.Hour}}
				b.Program(desired)
				draining := plantest.Plan(vip1, rs1)
				for _, server := range []netip.Addr{rs2, sorry} {
					b.ResumeDrain(service, server, time.Now().Add(tc.left))
					draining.State.Destinations[plantest.Destination(vip1, server)] = netstate.Destination{Method: netstate.TUN}
				}
				advance(3 * time.Second)
				expect(t, b.fake, draining.State)
				for _, server := range []netip.Addr{rs2, sorry} {
					b.fake.SetConnections(plantest.Destination(vip1, server), netstate.Connections{Active: tc.connections})
				}
				advance(tc.want - 4*time.Second)
				expect(t, b.fake, draining.State)
				advance(2 * time.Second)
				expect(t, b.fake, desired.State)
			})
		})
	}
}
