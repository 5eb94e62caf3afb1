package conditions

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
)

func TestEgressReady(t *testing.T) {
	probes := map[string]health.Probe{"a": {}}
	problems := []*admission.Denial{{Reason: v1alpha1.ReasonPending}, {Reason: v1alpha1.ReasonNoPortRange}}
	for want, tc := range map[string]struct {
		report     egress.Report
		node       health.Status
		programmed metav1.ConditionStatus
	}{
		"True Ready":               {egress.Report{Probes: probes}, health.Up, "True"},
		"False NotProgrammed":      {egress.Report{Probes: probes}, health.Up, "False"},
		"False RepliesNotReturned": {egress.Report{Probes: probes}, health.Down, "True"},
		"False NotSelected":        {egress.Report{}, health.Up, "True"},
		"Unknown Pending":          {egress.Report{Probes: probes, Problems: problems[:1]}, health.Up, "True"},
		"False NoPortRange":        {egress.Report{Probes: probes, Problems: problems}, health.Up, "True"},
	} {
		var set conditionSet
		set.egressReady(Outcome{
			VirtualServer: &egresstest.Snapshot().VirtualServers[0],
			Addresses:     map[netip.Addr]Address{egresstest.VIP: {Egress: tc.report}},
			Report:        func(health.Probe) health.Report { return health.Report{Status: tc.node} },
		}, metav1.Condition{Status: "True"}, metav1.Condition{Status: tc.programmed})
		if got := set.conditions[0]; string(got.Status)+" "+got.Reason != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
