package conditions

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestRoutine(t *testing.T) {
	type status = v1alpha1.VirtualServerStatus
	before := status{
		Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: "True", Reason: "Ready"}},
		Addresses:  []v1alpha1.AddressStatus{{Address: "192.0.2.1", Director: "lb-1"}},
		RealServers: []v1alpha1.RealServerStatus{
			{Address: "10.0.0.1", Pod: "up", State: "Up"},
			{Address: "10.0.0.2", Pod: "unready", State: "Down", Reason: plan.PodNotReady},
			{Address: "10.0.0.3", State: "Up"},
		},
	}
	add := func(pod string, state v1alpha1.ObservedState, reason string) func(*status) {
		return func(s *status) {
			s.RealServers = append(s.RealServers, v1alpha1.RealServerStatus{Address: "10.0.0.4", Pod: pod, State: state, Reason: reason})
		}
	}
	set := func(i int, state v1alpha1.ObservedState, reason string) func(*status) {
		return func(s *status) { s.RealServers[i].State, s.RealServers[i].Reason = state, reason }
	}
	routine := map[string]func(*status){
		"a pod starts":       add("new", "Down", plan.EndpointNotReady),
		"a new pod is ready": add("new", "Up", ""),
		"a pod terminates":   set(0, "Draining", plan.PodTerminating),
		"a pod is gone":      func(s *status) { s.RealServers = s.RealServers[1:] },
	}
	urgent := map[string]func(*status){
		"a pod fails":             set(0, "Down", plan.PodNotReady),
		"a pod recovers":          set(1, "Up", ""),
		"a pod is drained":        set(0, "Draining", "drained by its annotation"),
		"a new pod fails a check": add("new", "Down", "connection refused"),
		"a new host":              add("", "Up", ""),
		"a new node":              add("node/a", "Up", ""),
		"a host is gone":          func(s *status) { s.RealServers = slices.Delete(s.RealServers, 2, 3) },
		"a weight":                func(s *status) { s.RealServers[0].Weight++ },
		"a reason":                func(s *status) { s.Conditions[0].Reason = v1alpha1.ReasonChecksOverruled },
		"the active server":       func(s *status) { s.Addresses[0].ActiveServer = "10.0.0.1" },
		"the generation":          func(s *status) { s.ObservedGeneration++ },
	}
	for name, change := range routine {
		after := before.DeepCopy()
		change(after)
		if !Routine(before, *after) {
			t.Errorf("%s: not routine", name)
		}
	}
	for name, change := range urgent {
		after := before.DeepCopy()
		add("other", "Up", "")(after)
		change(after)
		if Routine(before, *after) {
			t.Errorf("%s, during a rollout: routine", name)
		}
	}
}
