package hostport

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// site has a conflict: kube-proxy in nftables mode handles a Service's clients, and a pod on the director has its port.
type site struct {
	vs       v1alpha1.VirtualServer
	director v1alpha1.Director
	pool     v1alpha1.DirectorPool
	pod      corev1.Pod
	port     *corev1.ContainerPort
}

func newSite() *site {
	s := &site{}
	s.vs.ObjectMeta = metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{v1alpha1.LabelService: "web"}}
	s.vs.Spec = v1alpha1.VirtualServerSpec{
		Addresses: []v1alpha1.IPAddress{"192.0.2.1"}, Ports: []v1alpha1.Port{{Port: 80}},
		ServiceName: "web", ForwardingMethod: v1alpha1.ForwardingMethodClusterProxy,
	}
	s.director.Name = "lb-1"
	s.director.Status.KubeProxyMode = v1alpha1.KubeProxyNFTables
	s.pod.ObjectMeta = metav1.ObjectMeta{Namespace: "ingress", Name: "controller", Labels: map[string]string{"app": "web"}}
	s.pod.Spec = corev1.PodSpec{NodeName: "lb-1", Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{HostPort: 80}}}}}
	s.pod.Status.PodIPs = []corev1.PodIP{{IP: "10.244.0.5"}}
	s.port = &s.pod.Spec.Containers[0].Ports[0]
	return s
}

func TestFind(t *testing.T) {
	const remove = "Remove the host port"
	iptables := func(s *site) { s.director.Status.KubeProxyMode = v1alpha1.KubeProxyIPTables }
	byDirectors := func(s *site) { s.vs.Spec.ForwardingMethod = "" }
	unguarded := func(s *site) { s.pool.Spec.Guard = v1alpha1.GuardDisabled }
	for name, tc := range map[string]struct {
		change func(*site)
		// want is a part of the description and the remedy, or empty if there is no conflict.
		want string
	}{
		"only internal clients":     {func(s *site) { byDirectors(s); s.vs.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy }, ""},
		"delegated":                 {func(*site) {}, "all clients that reach lb-1" + remove},
		"no guard":                  {func(s *site) { iptables(s); byDirectors(s); unguarded(s) }, "pool.guard"},
		"in a range":                {func(s *site) { s.vs.Spec.Ports[0] = v1alpha1.Port{Port: 70, EndPort: 90} }, "192.0.2.1:80/TCP"},
		"on all addresses":          {func(s *site) { s.port.HostIP = "0.0.0.0" }, remove},
		"on the VIP":                {func(s *site) { s.port.HostIP = "192.0.2.1" }, remove},
		"on the node's address":     {func(s *site) { s.port.HostIP = "192.0.2.21" }, ""},
		"iptables mode":             {iptables, ""},
		"delegated to iptables":     {func(s *site) { iptables(s); unguarded(s) }, ""},
		"directors handle all":      {byDirectors, ""},
		"another port":              {func(s *site) { s.port.HostPort = 81 }, ""},
		"another protocol":          {func(s *site) { s.port.Protocol = corev1.ProtocolUDP }, ""},
		"another family":            {func(s *site) { s.vs.Spec.Addresses[0] = "2001:db8::1" }, ""},
		"another node":              {func(s *site) { s.pod.Spec.NodeName = "worker" }, ""},
		"another pool":              {func(s *site) { s.director.Spec.DirectorPoolName = "dmz" }, ""},
		"the host network":          {func(s *site) { s.pod.Spec.HostNetwork = true }, ""},
		"a finished pod":            {func(s *site) { s.pod.Status.Phase = corev1.PodSucceeded }, ""},
		"a pod of the Service":      {func(s *site) { s.pod.Namespace = "shop" }, ""},
		"a neighbor of the Service": {func(s *site) { s.pod.Namespace, s.pod.Labels = "shop", nil }, remove},
	} {
		s := newSite()
		tc.change(s)
		service := &corev1.Service{Namespace: "shop", Name: "web"}
		service.Spec.Selector = map[string]string{"app": "web"}
		byNode := func(pod client.Object) []string { return []string{pod.(*corev1.Pod).Spec.NodeName} }
		api := fake.NewClientBuilder().WithObjects(&s.pod, service).WithIndex(&corev1.Pod{}, "spec.nodeName", byNode).Build()
		finder := NewFinder(api, []v1alpha1.Director{s.director}, []v1alpha1.DirectorPool{s.pool})
		got := ""
		for _, c := range finder.Find(t.Context(), &s.vs, &cluster.SpecPorts(&s.vs)[0]) {
			remedy, command := c.Remedy()
			got += c.String() + remedy + command
		}
		if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || finder.Gap() != "" {
			t.Errorf("%s: got %q with the gap %q, want %q", name, got, finder.Gap(), tc.want)
		}
	}
}
