package servicestatus

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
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

func TestChangeOfEgressAloneIsWritten(t *testing.T) {
	o := working()
	o.service.Spec.Selector = map[string]string{"app": "mail"}
	o.servers[0].Spec.Egress = &v1alpha1.Egress{PodSelector: &metav1.LabelSelector{MatchLabels: o.service.Spec.Selector}}
	o.service.Status.Conditions = decide(o, "", start).conditions
	for _, step := range []struct {
		annotation     string
		reported, want metav1.ConditionStatus
		write          bool
	}{
		{"true", "True", "True", true}, {"true", "True", "True", false}, {"true", "False", "False", true}, {"false", "False", "", true},
	} {
		o.service.Annotations = map[string]string{v1alpha1.AnnotationEgress: step.annotation}
		meta.SetStatusCondition(&o.servers[0].Status.Conditions, condition(v1alpha1.ConditionEgressReady, step.reported, "Reported"))
		d := decide(o, "", start)
		var got metav1.ConditionStatus
		if c := meta.FindStatusCondition(d.conditions, v1alpha1.ConditionServiceEgressReady); c != nil {
			got = c.Status
		}
		if got != step.want || d.write != step.write {
			t.Errorf("%+v: EgressReady = %q, write = %t", step, got, d.write)
		}
		o.service.Status.Conditions = d.conditions
	}
}

func TestEachConditionOfAFormerLoadBalancerIsRemoved(t *testing.T) {
	for _, kind := range []string{v1alpha1.ConditionServiceReady, v1alpha1.ConditionServiceEgressReady} {
		o := working()
		o.service.Spec.Type = corev1.ServiceTypeClusterIP
		o.service.Status.Conditions = []metav1.Condition{condition(kind, "True", "Ready")}
		if d := decide(o, "", start); len(d.conditions) > 0 || !d.write {
			t.Errorf("%s: conditions = %v, write = %t; want a write of none", kind, d.conditions, d.write)
		}
	}
}
