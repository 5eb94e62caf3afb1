package servicestatus

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestServiceRepeatsTheWorstHandshakeReport(t *testing.T) {
	unknown := condition(v1alpha1.ConditionHandshakesComplete, "Unknown", v1alpha1.ReasonClientsUnanswered)
	closed := condition(v1alpha1.ConditionHandshakesComplete, "False", v1alpha1.ReasonTargetPortClosed)
	o := working()
	o.service.Status.Conditions = decide(o, "", start).conditions
	for i, step := range []struct {
		reports []metav1.Condition
		write   bool
		event   string
	}{
		{nil, false, ""},
		{[]metav1.Condition{unknown}, true, corev1.EventTypeNormal},
		{[]metav1.Condition{unknown, closed}, true, corev1.EventTypeWarning},
		{[]metav1.Condition{closed, unknown}, false, ""},
		{nil, true, ""},
	} {
		o.servers = append(working().servers, working().servers...)
		for n, report := range step.reports {
			meta.SetStatusCondition(&o.servers[n].Status.Conditions, report)
		}
		d := decide(o, "", start)
		if event, _ := handshakeEvent(o.service.Status.Conditions, d.conditions); d.write != step.write || event != step.event {
			t.Errorf("step %d: write is %t and the event %q, want %t and %q", i, d.write, event, step.write, step.event)
		}
		if !meta.IsStatusConditionTrue(d.conditions, v1alpha1.ConditionServiceReady) {
			t.Errorf("step %d: the Service is not Ready: %v", i, d.conditions)
		}
		o.service.Status.Conditions = d.conditions
	}
}
