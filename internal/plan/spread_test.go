package plan

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestWhichVIPsAreSpread(t *testing.T) {
	for _, tc := range []struct {
		scheduler                     v1alpha1.Scheduler
		method                        v1alpha1.ForwardingMethod
		persistent, spreads, stateful bool
	}{
		{"mh", "DR", false, true, false},
		{"mh", "DR", true, false, true},
		{"wrr", "DR", false, false, true},
		{"mh", "NAT", false, false, false},
		{"wrr", "NAT", true, false, false},
	} {
		s, spec := natSnapshot()
		s.Pool.Spec.BGP, spec.Scheduler, spec.ForwardingMethod = &v1alpha1.BGP{}, tc.scheduler, tc.method
		if tc.persistent {
			spec.Persistence = &v1alpha1.Persistence{}
		}
		if tc.method == "DR" {
			spec.RealServers, spec.Ports = []v1alpha1.RealServer{{Address: "192.168.11.135"}}, []v1alpha1.Port{{Port: 80}}
		}
		desired := mustPlan(t, *s)
		text := fmt.Sprint(desired.State.Guard, desired.State.Services)
		if desired.Spreads() != tc.spreads || strings.Contains(text, "guard stateful") != tc.stateful || strings.Contains(text, "service marked") != tc.stateful {
			t.Errorf("%+v: Spreads() = %t, with the state\n%s", tc, desired.Spreads(), text)
		}
	}
}

func TestLimitShieldsOnlyServicesThatHaveAMark(t *testing.T) {
	for _, marked := range []bool{false, true} {
		s, spec := natSnapshot()
		s.Marked = marked
		spec.ForwardingMethod = "DR"
		spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
		spec.Ports = []v1alpha1.Port{{Port: 80}}
		unlimited := mustPlan(t, *s).State
		spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: 100}
		limited := mustPlan(t, *s).State
		if !maps.Equal(limited.Services, unlimited.Services) {
			t.Errorf("the limit turned the services %v into %v", unlimited.Services, limited.Services)
		}
		if shielded := strings.Contains(fmt.Sprint(limited.Guard), "guard stateful"); shielded != marked {
			t.Errorf("marked: %t, with the entries %v", marked, limited.Guard)
		}
	}
}
