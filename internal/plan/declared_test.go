package plan

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

func TestDeclaredChecksReachOnlyTheServicesPods(t *testing.T) {
	pod := on("node-1", makePod("a", "10.244.1.5"))
	onNode := on("node-1", makePod("a", "192.168.11.31"), inHostNetwork)
	addHost := func(s *Snapshot) {
		port := endpointslice.Port{Name: "http", Protocol: netstate.TCP, Number: 80}
		s.Endpoints[webService] = append(s.Endpoints[webService], endpointAt("192.168.11.135", port))
	}
	addRealServer := func(s *Snapshot) {
		s.VirtualServers[0].Spec.RealServers = []v1alpha1.RealServer{{Address: "192.168.11.135"}}
	}
	addSelector := func(s *Snapshot) {
		s.Endpoints = nil
		s.VirtualServers[0].Spec.PodSelector = &metav1.LabelSelector{}
	}
	ssh := v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckTCP, Port: 22}
	for name, tc := range map[string]struct {
		pods   []Pod
		change func(*Snapshot)
		check  v1alpha1.HealthCheck
		// target is what the check probes if an administrator wrote it.
		target    string
		permitted bool
	}{
		"another port of a pod":       {pods: []Pod{pod}, check: ssh, target: "10.244.1.5:22", permitted: true},
		"a host in the EndpointSlice": {change: addHost, check: ssh, target: "192.168.11.135:22"},
		"a host in the spec":          {change: addRealServer, check: ssh, target: "192.168.11.135:22"},
		"a pod of a podSelector":      {pods: []Pod{pod}, change: addSelector, check: ssh, target: "10.244.1.5:22"},
		"another port of a node":      {pods: []Pod{onNode}, check: ssh, target: "192.168.11.31:22"},
		"the target port of a node": {
			pods: []Pod{onNode}, check: v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckTCP}, target: "192.168.11.31:80", permitted: true,
		},
		"the same number in another protocol": {
			pods: []Pod{onNode}, check: v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckUDP}, target: "192.168.11.31:80",
		},
		"a ping of a node": {
			pods: []Pod{onNode}, check: v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckICMP}, target: "192.168.11.31:0", permitted: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := loadBalancerSnapshot(80, tc.pods...)
			if tc.change != nil {
				tc.change(&s)
			}
			s.VirtualServers[0].Spec.HealthChecks = []v1alpha1.HealthCheck{tc.check}
			want := []string{tc.target}
			for _, declared := range []string{"scheduler", "scheduler,healthChecks"} {
				s.VirtualServers[0].Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: declared}
				if declared != "scheduler" && !tc.permitted {
					want = nil
				}
				if diff := cmp.Diff(want, probedBy(t, s)); diff != "" {
					t.Errorf("targets while the Service declares %s (-want +got):\n%s", declared, diff)
				}
			}
		})
	}
}

// probedBy returns the distinct targets of the health checks of a director and of the agent on node-1.
func probedBy(t *testing.T, s Snapshot) (targets []string) {
	t.Helper()
	add := func(probe health.Probe) {
		if probe.Target.Type != health.Node {
			targets = append(targets, netip.AddrPortFrom(probe.Target.Addr, probe.Target.Port).String())
		}
	}
	for _, checks := range mustPlan(t, s).Checks {
		for _, check := range checks {
			add(check.Probe)
		}
	}
	for probe := range ForNode(s, AgentView{Health: allUp}).Probes {
		add(probe)
	}
	slices.Sort(targets)
	return slices.Compact(targets)
}
