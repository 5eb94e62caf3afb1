package preflight

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestWarningsAboutPortsAndDeadDirectors(t *testing.T) {
	vs := v1alpha1.VirtualServer{Namespace: "shop", Name: "web"}
	vs.Spec.Addresses, vs.Spec.Ports = []v1alpha1.IPAddress{"192.0.2.1"}, []v1alpha1.Port{{Port: 80}, {Port: 443}}
	vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.0.2.1", Director: "a"}}
	for _, kind := range []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady} {
		vs.Status.Conditions = append(vs.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue})
	}
	vs.Status.Conditions = append(vs.Status.Conditions, metav1.Condition{Type: "HandshakesComplete", Status: "False", Reason: "TargetPortClosed"})
	table := func(health ...telemetry.Health) cluster.Ports {
		ports := cluster.SpecPorts(&vs)
		for i := range ports {
			ports[i].Owner, ports[i].Announced, ports[i].Health = telemetry.Owner{Namespace: "shop", VirtualServer: "web"}, true, health[i]
		}
		return cluster.Ports{{Component: cluster.Director, Node: "a"}: ports}
	}
	healthy, closed := telemetry.Health{Status: telemetry.Healthy}, telemetry.Health{Status: telemetry.Failing, Reason: "TargetPortClosed"}
	const (
		https = "192.0.2.1:443/TCP (shop/web); run: kubectl lvs why -n shop vs/web"
		both  = "192.0.2.1:80/TCP (shop/web), " + https
		down  = " of DirectorPool default is down (NodeNotReady: the node is not ready), so there is no failover; restore it before you drain or reboot another"
	)
	for name, tc := range map[string]struct {
		ports cluster.Ports
		dead  string
		want  []string
	}{
		"healthy":                {ports: table(healthy, healthy)},
		"one port fails":         {ports: table(healthy, closed), want: []string{"Failing: TargetPortClosed on " + https}},
		"a director of 0.9.0":    {ports: table(telemetry.Health{}, telemetry.Health{}), want: []string{"Failing: TargetPortClosed on " + both}},
		"a dead standby":         {ports: table(healthy, healthy), dead: "b", want: []string{"the director b" + down}},
		"the active one is dead": {dead: "a", want: []string{"the director a" + down, "Failing: NoDirector on " + both}},
	} {
		state := &cluster.State{VirtualServers: []v1alpha1.VirtualServer{vs}, UnreadyNodes: map[string]bool{tc.dead: true}}
		for _, node := range []string{"a", "b"} {
			state.Directors = append(state.Directors, v1alpha1.Director{Name: node, Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}})
		}
		var got []string
		for _, result := range (&Facts{Overview: *overview.Build(state, tc.ports, nil, time.Time{})}).health() {
			got = append(got, result.Message)
		}
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
