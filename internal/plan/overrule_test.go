package plan

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestChecksThatAllFailAreOverruled(t *testing.T) {
	node := Check{Name: "node", Probe: health.Probe{Target: health.Target{Type: health.Node, Port: 1}}}
	const one, other = 81, 82
	type verdicts = map[uint16]health.Status
	for name, tc := range map[string]struct {
		policy   Policy
		drained  bool
		unready  bool
		verdicts verdicts
		want     weights
	}{
		"all fail":                    {Policy{Overrule: true}, false, false, verdicts{one: health.Down, other: health.Down}, weights{testWeb1: 2, testWeb2: 1}},
		"all fail, and that counts":   {Policy{}, false, false, verdicts{one: health.Down, other: health.Down}, weights{}},
		"one is up":                   {Policy{Overrule: true}, false, false, verdicts{one: health.Up, other: health.Down}, weights{testWeb1: 2}},
		"one is not known yet":        {Policy{Overrule: true}, false, false, verdicts{other: health.Down}, weights{}},
		"one is drained":              {Policy{Overrule: true}, true, false, verdicts{one: health.Up, other: health.Down}, weights{testWeb1: 0, testWeb2: 1}},
		"one is not ready":            {Policy{Overrule: true}, false, true, verdicts{one: health.Down, other: health.Down}, weights{testWeb2: 1}},
		"the node of one is dead":     {Policy{Overrule: true}, false, false, verdicts{one: health.Down, other: health.Down, 1: health.Down}, weights{testWeb2: 1}},
		"they stay without new calls": {Policy{Quiesce: true}, false, false, verdicts{one: health.Down, other: health.Down}, weights{testWeb1: 0, testWeb2: 0}},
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
			found := byPort(tc.verdicts)
			got, memory, _ := Want(desired, netstate.Observation{State: netstate.New()}, func(probe health.Probe) health.Status {
				if probe.Target.Type == health.Node && tc.verdicts[1] == health.Unknown {
					return health.Up
				}
				return found(probe)
			}, Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
			_, told := memory.Overruled[testWeb]
			if overruled := tc.policy.Overrule && tc.want[testWeb2] > 0; told != overruled {
				t.Errorf("the checks were overruled: %t, and that is remembered: %t", overruled, told)
			}
		})
	}
}

func TestWhoseChecksAreOverruled(t *testing.T) {
	spec := func(change func(*v1alpha1.VirtualServerSpec)) *v1alpha1.VirtualServerSpec {
		spec := &v1alpha1.VirtualServerSpec{ServiceName: "web"}
		change(spec)
		return spec
	}
	hosts := []v1alpha1.RealServer{{Address: "192.168.11.135"}}
	for name, tc := range map[string]struct {
		spec *v1alpha1.VirtualServerSpec
		want bool
	}{
		"pods":               {spec(func(*v1alpha1.VirtualServerSpec) {}), true},
		"pods of a database": {spec(func(s *v1alpha1.VirtualServerSpec) { s.WhenAllFail = v1alpha1.WhenAllFailStop }), false},
		"pods, and somebody else": {spec(func(s *v1alpha1.VirtualServerSpec) {
			s.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.150"}
		}), false},
		"hosts": {spec(func(s *v1alpha1.VirtualServerSpec) { s.RealServers = hosts }), false},
		"hosts that are to go on": {spec(func(s *v1alpha1.VirtualServerSpec) {
			s.RealServers, s.WhenAllFail = hosts, v1alpha1.WhenAllFailOverrule
		}), true},
	} {
		c := claim{realServers: []realServer{{addr: netip.MustParseAddr("192.168.11.135")}}}
		if err := readPolicy(&c, tc.spec); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if c.policy.overrule != tc.want {
			t.Errorf("%s: the checks are overruled: %t, want %t", name, c.policy.overrule, tc.want)
		}
	}
}
