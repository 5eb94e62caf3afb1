package drain

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
)

// floatingNodes returns a floating address with two ports that has chosen node a. Node b has the given state.
func floatingNodes(b v1alpha1.ObservedState) *overview.Overview {
	var vs v1alpha1.VirtualServer
	vs.Spec.Addresses = []v1alpha1.IPAddress{"192.0.2.1"}
	vs.Spec.Ports = []v1alpha1.Port{{Port: 443}, {Port: 80}}
	vs.Spec.Floating = &v1alpha1.Floating{}
	vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.0.2.1", ActiveServer: "192.0.2.8"}}
	vs.Status.RealServers = []v1alpha1.RealServerStatus{
		{Address: "192.0.2.8", Pod: "node/a", Weight: 1, State: v1alpha1.ObservedUp},
		{Address: "192.0.2.9", Pod: "node/b", Weight: 1, State: b},
	}
	return overview.Build(&cluster.State{VirtualServers: []v1alpha1.VirtualServer{vs}}, nil, nil, time.Time{})
}

func TestChosenNodeIsTheLastServerOnlyWithoutASpare(t *testing.T) {
	subject := Subject{Node: "a"}
	for state, want := range map[v1alpha1.ObservedState]int{v1alpha1.ObservedUp: 0, v1alpha1.ObservedDown: 1} {
		if got := subject.LastServerOf(floatingNodes(state)); len(got) != want {
			t.Errorf("b is %s: a is the last server of %v, want %d services", state, got, want)
		}
	}
}

func TestSpareIsEnabledAndNotDrained(t *testing.T) {
	subject := Subject{Node: "b"}
	for drained, want := range map[bool]string{
		false: "It is a spare of a floating address.",
		true:  "Waiting for the directors to stop new connections.",
	} {
		if text, done := subject.Progress(floatingNodes(v1alpha1.ObservedUp), drained); text != want || done == drained {
			t.Errorf("Progress(%t) = %q, %t, want %q", drained, text, done, want)
		}
	}
}
