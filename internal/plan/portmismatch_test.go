package plan

import (
	"maps"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// An agent reports no pod that lacks the ports, so its silence must not hide the mismatch.
func TestPortMismatchPrecedesNotPrepared(t *testing.T) {
	for target, want := range map[string]string{"htpp": v1alpha1.ReasonServicePortMismatch, "8080": v1alpha1.ReasonNotPrepared} {
		s := routedSnapshot(on("node-1", makePod("web", "10.244.1.5")))
		s.VirtualServers[0].Spec.Ports[0].TargetPort = intstr.Parse(target)
		clear(s.Nodes["node-1"].Forwards)
		servers := slices.Collect(maps.Values(mustPlan(t, s).Servers))
		if len(servers) != 1 || servers[0].Reason != want {
			t.Errorf("with the targetPort %s, the servers are %+v, want one with %s", target, servers, want)
		}
	}
}
