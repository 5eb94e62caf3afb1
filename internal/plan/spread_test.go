package plan

import (
	"fmt"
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
