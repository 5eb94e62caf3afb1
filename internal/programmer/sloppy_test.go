package programmer

import (
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestOnlyLimitsThatSloppyModeWouldBypassCount(t *testing.T) {
	for name, tc := range map[string]struct {
		qualifier netstate.GuardKey
		want      bool
	}{
		"a plain service":     {want: true},
		"a shielded service":  {qualifier: netstate.GuardKey{Stateful: true}},
		"a delegated service": {qualifier: netstate.GuardKey{Proxied: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, kerneltest.NewFake())
				b.run(t)
				desired, web := plantest.Plan(vip1, rs1), plantest.Web(vip1)
				for _, k := range []netstate.GuardKey{tc.qualifier, {Limit: netstate.Limit{PerSecond: 1}}} {
					k.VIP = vip1.Addr
					k.Protocol = web.Protocol
					k.Port = web.Port
					desired.State.Guard[k] = netstate.Present{}
				}
				b.Program(desired)
				synctest.Wait()
				if got := b.Store.Schedulers().LimitedTCP; got != tc.want {
					t.Errorf("LimitedTCP = %t, want %t", got, tc.want)
				}
			})
		})
	}
}
