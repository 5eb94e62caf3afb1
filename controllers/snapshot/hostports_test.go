package snapshot

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// hostPortSite has a Service with the ports 80 and 443 whose internal clients are left to kube-proxy in nftables mode. A pod on the
// director has the host port 80.
type hostPortSite struct {
	vs       *v1alpha1.VirtualServer
	director *v1alpha1.Director
	pod      *corev1.Pod
	port     *corev1.ContainerPort
}

func newHostPortSite() hostPortSite {
	s := hostPortSite{
		vs: snapshottest.WithService("web", "web", "192.168.11.200"), pod: snapshottest.Pod("ingress", "ingress", "lb-1", "10.0.0.1"),
		director: &v1alpha1.Director{Name: "lb-1", Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}},
	}
	s.vs.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
	s.vs.Spec.Ports = []v1alpha1.Port{{Name: "http", Port: 80, Protocol: "TCP"}, {Name: "https", Port: 443, Protocol: "TCP"}}
	s.director.Status.KubeProxyMode = v1alpha1.KubeProxyNFTables
	s.pod.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{HostPort: 80, ContainerPort: 8080, Protocol: "TCP"}}}}
	s.port = &s.pod.Spec.Containers[0].Ports[0]
	return s
}

func (s hostPortSite) read(t *testing.T) *Cluster {
	t.Helper()
	c := read(t, all, snapshottest.Cluster(s.vs, SlimPod(s.pod))...)
	c.Set(t.Context(), s.director)
	return c
}

func TestDirectorKeepsAHostPortInIPVS(t *testing.T) {
	only443, both := []uint16{443}, []uint16{80, 443}
	for name, tc := range map[string]struct {
		change func(hostPortSite)
		// want are the ports that are left to kube-proxy.
		want []uint16
	}{
		"any address":        {func(hostPortSite) {}, only443},
		"any IPv4 address":   {func(s hostPortSite) { s.port.HostIP = "0.0.0.0" }, only443},
		"the VIP":            {func(s hostPortSite) { s.port.HostIP = "192.168.11.200" }, only443},
		"a starting pod":     {func(s hostPortSite) { s.pod.Status = corev1.PodStatus{Phase: corev1.PodPending} }, only443},
		"any IPv6 address":   {func(s hostPortSite) { s.port.HostIP = "::" }, both},
		"the node's address": {func(s hostPortSite) { s.port.HostIP = "192.168.11.11" }, both},
		"another protocol":   {func(s hostPortSite) { s.port.Protocol = corev1.ProtocolUDP }, both},
		"another node":       {func(s hostPortSite) { s.pod.Spec.NodeName = "lb-2" }, both},
		"the host network":   {func(s hostPortSite) { s.pod.Spec.HostNetwork = true }, both},
		"a finished pod":     {func(s hostPortSite) { s.pod.Status.Phase = corev1.PodFailed }, both},
		"iptables mode":      {func(s hostPortSite) { s.director.Status.KubeProxyMode = v1alpha1.KubeProxyIPTables }, both},
	} {
		site := newHostPortSite()
		tc.change(site)
		s, _, err := site.read(t).Snapshot(t.Context(), siteOfDefault(), "default", keys("192.168.11.200")[0])
		if err != nil {
			t.Fatal(err)
		}
		desired, _ := plan.For(s)
		var got []uint16
		for entry := range desired.State.Guard {
			if entry.Internal {
				got = append(got, entry.Port)
			}
		}
		slices.Sort(got)
		if diff := cmp.Diff(tc.want, got); diff != "" {
			t.Errorf("%s: the ports that are left to kube-proxy differ (-want +got):\n%s", name, diff)
		}
	}
}

func TestHostPortChangesAffectOnlyConflictingVIPs(t *testing.T) {
	s := newHostPortSite()
	c := s.read(t)
	changed := func(change func(*corev1.Pod)) *corev1.Pod {
		pod := s.pod.DeepCopy()
		change(pod)
		return pod
	}
	for name, tc := range map[string]struct {
		before, after *corev1.Pod
		want          int
	}{
		"created":      {nil, s.pod, 1},
		"deleted":      {s.pod, nil, 1},
		"scheduled":    {changed(func(p *corev1.Pod) { p.Spec.NodeName = "" }), s.pod, 1},
		"finished":     {s.pod, changed(func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }), 1},
		"moved":        {s.pod, changed(func(p *corev1.Pod) { p.Spec.NodeName = "worker" }), 1},
		"unready":      {s.pod, changed(func(p *corev1.Pod) { p.Status.Conditions = nil }), 0},
		"on a worker":  {nil, changed(func(p *corev1.Pod) { p.Spec.NodeName = "worker" }), 0},
		"another port": {nil, changed(func(p *corev1.Pod) { p.Spec.Containers[0].Ports[0].HostPort = 81 }), 0},
	} {
		if got := c.podChanged(t.Context(), tc.before, tc.after); len(got) != tc.want {
			t.Errorf("%s: the affected keys are %v, want %d", name, got, tc.want)
		}
	}
	director := s.director.DeepCopy()
	director.Status.KubeProxyMode = v1alpha1.KubeProxyIPTables
	if got := c.Set(t.Context(), director); len(got.Keys) != 1 {
		t.Errorf("a change of kube-proxy's mode affects %+v, want the VIP", got)
	}
}
