package conditions

import (
	"fmt"
	"slices"
	"strings"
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

// statusOfPods returns the status of pods that are ready (r), unready (u) or terminating (t).
func statusOfPods(pods string) v1alpha1.VirtualServerStatus {
	states := map[rune]v1alpha1.RealServerStatus{
		'r': {State: v1alpha1.ObservedUp},
		'u': {State: v1alpha1.ObservedDown, Reason: plan.PodNotReady},
		't': {State: v1alpha1.ObservedDraining, Reason: plan.PodTerminating},
	}
	var servers []v1alpha1.RealServerStatus
	for i, state := range pods {
		server := states[state]
		server.Address, server.Pod = fmt.Sprint("10.0.0.", i), fmt.Sprint("pod-", i)
		servers = append(servers, server)
	}
	slices.SortStableFunc(servers, func(a, b v1alpha1.RealServerStatus) int { return severity(a.State) - severity(b.State) })
	count := func(state string) int32 { return int32(strings.Count(pods, state)) }
	return v1alpha1.VirtualServerStatus{
		RealServers:      servers[:min(len(servers), maxRealServers)],
		RealServerCounts: &v1alpha1.RealServerCounts{Total: count("r") + count("u"), Ready: count("r"), Draining: count("t")},
	}
}

func TestRoutineWithATruncatedList(t *testing.T) {
	n := strings.Repeat
	for name, tc := range map[string]struct {
		before, after string
		routine       bool
	}{
		"unlisted pods fail":         {n("r", 100), n("r", 70) + n("u", 30), false},
		"one fails during a rollout": {n("r", 100), n("r", 97) + "uttuu", false},
		"one fails and stays hidden": {n("u", 70) + n("r", 30), n("u", 71) + n("r", 29), false},
		"started pods become ready":  {n("r", 70) + n("u", 30), n("r", 100), true},
		"pods start":                 {n("r", 100), n("r", 105) + n("u", 30), true},
		"pods are replaced":          {n("r", 100), n("r", 80) + n("t", 20) + n("u", 20), true},
		"ready pods are gone":        {n("r", 100), n("r", 70), true},
		"unready pods are gone":      {n("r", 70) + n("u", 30), n("r", 70), true},
	} {
		if got := Routine(statusOfPods(tc.before), statusOfPods(tc.after)); got != tc.routine {
			t.Errorf("%s: routine = %t, want %t", name, got, tc.routine)
		}
	}
}
