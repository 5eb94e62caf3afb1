package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestFloatingChoosesOneServer(t *testing.T) {
	const up, down, unknown = health.Up, health.Down, health.Unknown
	first, second := weights{testWeb1: 150, testWeb2: 0}, weights{testWeb1: 0, testWeb2: 100}
	for name, tc := range map[string]struct {
		policy     Floating
		health     [2]health.Status
		followed   bool
		have, want weights
	}{
		"the highest weight":             {health: [2]health.Status{up, up}, want: first},
		"failover":                       {health: [2]health.Status{down, up}, have: first, want: weights{testWeb2: 100}},
		"failback":                       {health: [2]health.Status{up, up}, have: second, want: first},
		"no failback":                    {policy: Floating{NoFailback: true}, health: [2]health.Status{up, up}, have: second, want: second},
		"a restart":                      {policy: Floating{NoFailback: true}, have: second, want: second},
		"a reboot":                       {policy: Floating{NoFailback: true, LastActive: testWeb2.Addr}, health: [2]health.Status{up, up}, want: second},
		"a standby":                      {policy: Floating{NoFailback: true}, health: [2]health.Status{up, up}, followed: true, have: first, want: second},
		"the fastest check does not win": {health: [2]health.Status{unknown, up}, want: weights{testWeb2: 0}},
		"a new server awaits its check":  {health: [2]health.Status{unknown, up}, have: weights{testWeb2: 100}, want: weights{testWeb2: 100}},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(weights{testWeb1: 150, testWeb2: 100})
			tc.policy.Enabled = true
			desired.Policies[testWeb] = &Policy{Floating: tc.policy}
			desired.Checks[testWeb1] = []Check{checkOf(1, false)}
			desired.Checks[testWeb2] = []Check{checkOf(2, false)}
			followed := map[netstate.DestinationKey]bool{testWeb2: tc.followed}
			statuses := byPort(map[uint16]health.Status{1: tc.health[0], 2: tc.health[1]})
			got, _, _ := Evaluate(desired, observed(tc.have, 1), Health{Status: statuses, Followed: followed}, Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}
