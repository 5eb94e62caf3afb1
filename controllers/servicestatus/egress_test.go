package servicestatus

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestEgressReadyIsTheWorstOfBothFamilies(t *testing.T) {
	labels := map[string]string{"app": "mail"}
	reporting := func(status metav1.ConditionStatus) (vs v1alpha1.VirtualServer) {
		vs.Spec.Egress = &v1alpha1.Egress{PodSelector: &metav1.LabelSelector{MatchLabels: labels}}
		vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionEgressReady, Status: status}}
		return vs
	}
	service := &corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: labels}}
	service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady}}
	var conditions []metav1.Condition
	for _, tc := range []struct {
		annotation   string
		second, want metav1.ConditionStatus
	}{
		{"true", "True", "True"}, {"true", "False", "False"}, {"portsPerNode: 256", "True", "Unknown"}, {"maybe", "True", "False"}, {"false", "True", ""},
	} {
		service.Annotations = map[string]string{v1alpha1.AnnotationEgress: tc.annotation}
		servers := []v1alpha1.VirtualServer{reporting("True"), reporting(tc.second)}
		changed := setEgressReady(&conditions, observation{service: service, servers: servers}, time.Now())
		if got := append(conditions, metav1.Condition{})[0].Status; got != tc.want || !changed {
			t.Errorf("%+v: got %q; changed: %t", tc, got, changed)
		}
	}
}
