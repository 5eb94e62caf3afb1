package plan

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Directors probe independently, so they can use a new pod while its agent still waits for the next success.
func TestNodeDropsConnectionsOnlyForPodThatHasPassed(t *testing.T) {
	var view AgentView
	for i, step := range []struct {
		pod    string
		status health.Status
		closed bool
	}{
		{"old", health.Unknown, false},
		{"old", health.Down, false},
		{"old", health.Up, false},
		{"old", health.Down, true},
		{"old", health.Down, true},
		{"new", health.Down, false},
	} {
		s := routedSnapshot(on("node-1", makePod(step.pod, "10.244.1.5")))
		spec := &s.VirtualServers[0].Spec
		spec.Scheduler, spec.HealthChecks = v1alpha1.SchedulerMaglevHashing, []v1alpha1.HealthCheck{{Type: "TCP"}}
		view.Health = func(health.Probe) health.Status { return step.status }
		node := ForNode(s, view)
		view.Passed = node.Passed
		got := node.Services[serviceKey("192.168.11.200", 80, netstate.TCP)]
		if len(got.Pods) != 1 || got.Closed != step.closed {
			t.Errorf("step %d: the node has the pods %v and is closed: %t, want one pod and %t", i, got.Pods, got.Closed, step.closed)
		}
	}
}
