package plan

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestNodePlansSeveralPortsAsOneService(t *testing.T) {
	const a, b = "10.244.1.5", "10.244.1.6"
	for name, tc := range map[string]struct {
		scope              v1alpha1.PersistenceScope
		endPort, checkPort int32
		want               map[string]string
	}{
		"single ports": {want: map[string]string{"[80/TCP]": "[{" + a + " 80 1} {" + b + " 80 1}]", "[443/TCP]": "[{" + a + " 443 1}]"}},
		"shared":       {scope: v1alpha1.PersistenceScopeVirtualServer, want: map[string]string{"[80/TCP 443/TCP]": "[{" + a + " 0 1}]"}},
		"range":        {endPort: 500, checkPort: 443, want: map[string]string{"[80/TCP]": "[{" + a + " 80 1}]", "[443-500/TCP]": "[{" + a + " 0 1}]"}},
	} {
		s := routedSnapshot(on("node-1", makePod("a", a)), on("node-1", makePod("b", b)))
		spec := &s.VirtualServers[0].Spec
		spec.Ports = []v1alpha1.Port{{Port: 80}, {Port: 443, EndPort: tc.endPort}}
		spec.Persistence, spec.HealthChecks = &v1alpha1.Persistence{Scope: tc.scope}, []v1alpha1.HealthCheck{{Name: "tcp", Port: tc.checkPort}}
		node := ForNode(s, AgentView{Health: func(probe health.Probe) health.Status {
			if probe.Target.Addr.String() == b && probe.Target.Port == 443 {
				return health.Down
			}
			return health.Up
		}})
		got := map[string]string{}
		for service, backends := range node.Services {
			got[fmt.Sprint(node.Ports.Of(service))] = fmt.Sprint(backends.Pods)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" || len(node.Endpoints) != 4 {
			t.Errorf("%s: %d endpoints, want 4; pods by ports (-want +got):\n%s", name, len(node.Endpoints), diff)
		}
	}
}
