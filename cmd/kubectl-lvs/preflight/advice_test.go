package preflight

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// site is a cluster that follows the checklist. The pointers lead into its facts.
type site struct {
	*Facts
	in      *Installation
	pool    *v1alpha1.DirectorPoolSpec
	vs      *v1alpha1.VirtualServerSpec
	manager *corev1.Container
}

func newSite() site {
	pod := func(component string, args ...string) corev1.Pod {
		return corev1.Pod{
			Labels: map[string]string{"app.kubernetes.io/component": component},
			Spec:   corev1.PodSpec{Containers: []corev1.Container{{Args: args}}},
		}
	}
	s := site{Facts: &Facts{}, in: &Installation{}}
	s.in.Pods.Items = []corev1.Pod{pod("realserver"), pod("manager", "--services-without-class", "--internal-clients", "Auto")}
	s.Services.Value.Items = []corev1.Service{{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}}
	s.Pools.Items = []v1alpha1.DirectorPool{{Name: "default"}}
	s.in.VirtualServers.Items = []v1alpha1.VirtualServer{{Spec: v1alpha1.VirtualServerSpec{
		DirectorPoolName: "default", Addresses: []v1alpha1.IPAddress{"192.0.2.1", "192.0.2.2"}, Scheduler: v1alpha1.SchedulerMaglevHashing,
		Ports: []v1alpha1.Port{{Port: 5432, Protocol: v1alpha1.ProtocolTCP}},
	}}}
	s.pool = &s.Pools.Items[0].Spec
	s.pool.Election.Groups = 1
	s.pool.IPVS.TCPTimeout.Duration = 3 * time.Hour
	s.vs = &s.in.VirtualServers.Items[0].Spec
	s.manager = &s.in.Pods.Items[1].Spec.Containers[0]
	return s
}

type changes []func(site)

func withBGP(s site)     { s.pool.BGP = &v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{{}}} }
func ciliumProxy(s site) { s.Cilium.Value = map[string]string{"kube-proxy-replacement": "true"} }

func ofService(s site) {
	s.in.VirtualServers.Items[0].Labels = map[string]string{v1alpha1.LabelService: "web"}
}

func internalClients(mode string) func(site) {
	return func(s site) { s.manager.Args = []string{"--services-without-class", "--internal-clients=" + mode} }
}

func virtualNodes(s site) {
	s.Nodes.Value.Items = []corev1.Node{{Labels: map[string]string{hypervisorLabel: "true"}}}
}

func policyFrom(peer networkingv1.NetworkPolicyPeer) func(site) {
	rules := []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{peer}}}
	return func(s site) {
		s.in.NetworkPolicies.Items = []networkingv1.NetworkPolicy{{Spec: networkingv1.NetworkPolicySpec{Ingress: rules}}}
	}
}

func TestAdvise(t *testing.T) {
	byLabel := policyFrom(networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{}})
	for i, tc := range []struct {
		changes changes
		want    string
	}{
		{nil, ""},
		{changes{func(s site) { s.in.Pods.Items = nil }}, ""},
		{changes{func(s site) { s.in.LacksPodMonitor = true }}, "monitoring.podMonitor"},
		{changes{func(s site) { s.in.LacksPrometheusRule = true }}, "monitoring.prometheusRule"},
		{changes{func(s site) { s.manager.Args = s.manager.Args[1:] }}, "services.withoutClass"},
		{changes{ofService, byLabel}, "services.internalClients"},
		{changes{ofService, byLabel, ciliumProxy}, ""},
		{changes{ofService, byLabel, func(s site) { s.manager.Args = append(s.manager.Args, "--internal-clients=ClusterProxy") }}, ""},
		{changes{ofService, policyFrom(networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{}})}, ""},
		{changes{ofService, byLabel, func(s site) { s.vs.InternalClients = v1alpha1.InternalClientsClusterProxy }}, ""},
		{changes{internalClients("Directors")}, "services.internalClients"},
		{changes{internalClients("Directors"), ciliumProxy}, ""},
		{changes{internalClients("ClusterProxy")}, ""},
		{changes{func(s site) { s.manager.Args = s.manager.Args[:1] }}, ""},
		{changes{func(s site) { s.pool.IPVS.TCPTimeout.Duration = time.Hour }}, "pool.ipvs.tcpTimeout"},
		{changes{func(s site) { s.pool.IPVS.TCPTimeout.Duration = 15 * time.Minute }}, "pool.ipvs.tcpTimeout"},
		{changes{virtualNodes}, "pool.gossip.probeInterval"},
		{changes{virtualNodes, func(s site) { s.pool.Gossip.ProbeInterval.Duration = time.Second }}, ""},
		{changes{withBGP}, "pool.bgp.peers[].bfd pool.bgp.withdraw"},
		{changes{withBGP, func(s site) { s.pool.BGP.Withdraw = v1alpha1.WithdrawNever }}, "pool.bgp.peers[].bfd"},
		{changes{withBGP, func(s site) { s.pool.BGP.Peers[0].GracefulRestart = &v1alpha1.BGPGracefulRestart{} }}, "pool.bgp.withdraw"},
		{changes{func(s site) { s.in.Gaps = []string{"forbidden"} }}, "checklist"},
	} {
		s := newSite()
		for _, change := range tc.changes {
			change(s)
		}
		var names []string
		for _, result := range Advise(s.Facts, s.in) {
			if result.Status == Advice {
				names = append(names, result.Name)
			}
		}
		if got := strings.Join(names, " "); got != tc.want {
			t.Errorf("case %d: got %q, want %q", i, got, tc.want)
		}
	}
}

func TestHealthyDefaultInstallationNeedsNothing(t *testing.T) {
	s := newSite()
	s.Facts = healthyInstallation()
	s.Version = "v1.34.0"
	s.Namespace.Value.Name = s.Operator // As created by helm install --create-namespace, without a label.
	s.Nodes.Value.Items[1].Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
	s.Pools.Items[0].Spec = *s.pool
	s.manager.Args = []string{"--services-without-class"}
	s.vs.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckTCP}}
	for _, node := range []string{"a", "b"} {
		s.Directors = append(s.Directors, v1alpha1.Director{
			Name:   node,
			Spec:   v1alpha1.DirectorSpec{DirectorPoolName: "default"},
			Status: v1alpha1.DirectorStatus{ConnectionTableSize: 4096},
		})
		s.Tables = append(s.Tables, ConnectionTable{Node: node, Entries: 1000, Buckets: 4096})
	}
	for _, result := range append(Evaluate(s.Facts, nil), Advise(s.Facts, s.in)...) {
		if result.Status != OK {
			t.Errorf("unexpected result: %+v", result)
		}
	}
}
