package realserver

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestTheAgentSeesEveryInputOfAdmission(t *testing.T) {
	reporting := func(kind string) v1alpha1.VirtualServer {
		return v1alpha1.VirtualServer{Status: v1alpha1.VirtualServerStatus{Conditions: []metav1.Condition{{Type: kind, Status: metav1.ConditionFalse}}}}
	}
	for name, test := range map[string]struct {
		after v1alpha1.VirtualServer
		want  bool
	}{
		"the spec":          {v1alpha1.VirtualServer{ObjectMeta: metav1.ObjectMeta{Generation: 1}}, true},
		"a Service's label": {v1alpha1.VirtualServer{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{v1alpha1.LabelService: "web"}}}, true},
		"Accepted":          {reporting(v1alpha1.ConditionAccepted), true},
		"Ready":             {reporting(v1alpha1.ConditionReady), false},
	} {
		update := event.UpdateEvent{ObjectOld: &v1alpha1.VirtualServer{}, ObjectNew: slimVirtualServer(&test.after)}
		if got := changed(admissionInputs).Update(update); got != test.want {
			t.Errorf("a change of %s triggers a reconcile: %t", name, got)
		}
	}
}
