package plan

import (
	"maps"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestOverruleWhenAllChecksFail(t *testing.T) {
	node := Check{Name: "node", Probe: health.Probe{Target: health.Target{Type: health.Node, Port: 1}}}
	const one, other = 81, 82
	type statuses = map[uint16]health.Status
	for name, tc := range map[string]struct {
		policy   Policy
		drained  bool
		unready  bool
		statuses statuses
		want     weights
	}{
		"all fail":                  {Policy{Overrule: true}, false, false, statuses{one: health.Down, other: health.Down}, weights{testWeb1: 2, testWeb2: 1}},
		"all fail without Overrule": {Policy{}, false, false, statuses{one: health.Down, other: health.Down}, weights{}},
		"one is up":                 {Policy{Overrule: true}, false, false, statuses{one: health.Up, other: health.Down}, weights{testWeb1: 2}},
		"one is unknown":            {Policy{Overrule: true}, false, false, statuses{other: health.Down}, weights{}},
		"one is drained":            {Policy{Overrule: true}, true, false, statuses{one: health.Up, other: health.Down}, weights{testWeb1: 0, testWeb2: 1}},
		"one is not ready":          {Policy{Overrule: true}, false, true, statuses{one: health.Down, other: health.Down}, weights{testWeb2: 1}},
		"one server's node is down": {Policy{Overrule: true}, false, false, statuses{one: health.Down, other: health.Down, 1: health.Down}, weights{testWeb2: 1}},
		"all fail with Quiesce":     {Policy{Quiesce: true}, false, false, statuses{one: health.Down, other: health.Down}, weights{testWeb1: 0, testWeb2: 0}},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(weights{testWeb1: 2, testWeb2: 1})
			desired.Policies[testWeb] = &tc.policy
			desired.Checks[testWeb1] = []Check{checkOf(one, false), node}
			desired.Checks[testWeb2] = []Check{checkOf(other, false)}
			if tc.drained {
				desired.State.Destinations[testWeb1] = netstate.Destination{Method: netstate.DR}
			}
			if tc.unready {
				desired.Unready[testWeb1] = "its pod is not ready"
			}
			found := byPort(tc.statuses)
			got, memory, _ := evaluate(desired, netstate.Observation{State: netstate.New()}, func(probe health.Probe) health.Status {
				if probe.Target.Type == health.Node && tc.statuses[1] == health.Unknown {
					return health.Up
				}
				return found(probe)
			}, Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
			_, remembered := memory.Overruled[testWeb]
			if overruled := tc.policy.Overrule && tc.want[testWeb2] > 0; remembered != overruled {
				t.Errorf("overruled = %t, but Memory.Overruled = %t", overruled, remembered)
			}
		})
	}
}

func TestUnconfirmedFailuresNeverRemoveAllServers(t *testing.T) {
	// Port 1 fails unconfirmed, port 2 fails, and port 3 passes.
	known := Health{
		Status:      byPort(map[uint16]health.Status{1: health.Down, 2: health.Down, 3: health.Up}),
		Unconfirmed: func(p health.Probe) bool { return p.Target.Port == 1 },
	}
	for port, want := range map[uint16]weights{1: {testWeb1: 1, testWeb2: 1}, 2: {testWeb1: 1}, 3: {testWeb2: 1}} {
		desired := desiredOf(weights{testWeb1: 1, testWeb2: 1})
		desired.Checks[testWeb1] = []Check{checkOf(1, false)}
		desired.Checks[testWeb2] = []Check{checkOf(port, false)}
		got, memory, _ := Evaluate(desired, observed(nil, 0), known, Memory{}, noon)
		if !maps.Equal(weightsOf(got), want) || memory.QuorumLost[testWeb] != (port != 3) {
			t.Errorf("port %d: weights %v and lost quorums %v, want %v", port, weightsOf(got), memory.QuorumLost, want)
		}
	}
}
