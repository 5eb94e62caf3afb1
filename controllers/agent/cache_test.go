package agent

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
)

func TestAdmissionInputsTriggerReconcile(t *testing.T) {
	reporting := func(kind string) v1alpha1.VirtualServer {
		return v1alpha1.VirtualServer{Status: v1alpha1.VirtualServerStatus{Conditions: []metav1.Condition{{Type: kind, Status: metav1.ConditionFalse}}}}
	}
	var declaring v1alpha1.VirtualServer
	declaring.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: "healthChecks"}
	for name, test := range map[string]struct {
		after v1alpha1.VirtualServer
		want  bool
	}{
		"the spec":          {v1alpha1.VirtualServer{Generation: 1}, true},
		"a Service's label": {v1alpha1.VirtualServer{Labels: map[string]string{v1alpha1.LabelService: "web"}}, true},
		"declared checks":   {declaring, true},
		"Accepted":          {reporting(v1alpha1.ConditionAccepted), true},
		"Ready":             {reporting(v1alpha1.ConditionReady), false},
	} {
		update := event.UpdateEvent{ObjectOld: &v1alpha1.VirtualServer{}, ObjectNew: slimVirtualServer(&test.after)}
		if got := changed(admissionInputs).Update(update); got != test.want {
			t.Errorf("a change of %s triggers a reconcile: %t", name, got)
		}
	}
}

func TestCacheDropsOversizedTenantInput(t *testing.T) {
	pod := snapshot.SlimPod(&corev1.Pod{Annotations: map[string]string{v1alpha1.AnnotationWeight: strings.Repeat("x", 200<<10)}})
	if size := len(pod.Annotations[v1alpha1.AnnotationWeight]); size != 64 {
		t.Errorf("the cache keeps %d bytes of an annotation", size)
	}
	slice := slimSlice(&discoveryv1.EndpointSlice{Endpoints: []discoveryv1.Endpoint{{Addresses: make([]string, 100)}}}, "node-1")
	if count := len(slice.Endpoints[0].Addresses); count != 1 {
		t.Errorf("the cache keeps %d addresses of an endpoint", count)
	}
}
