package service

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

func userServer(name, addr string) *v1alpha1.VirtualServer {
	key := keyOf(name)
	return &v1alpha1.VirtualServer{
		Namespace: key.Namespace, Name: key.Name, Generation: 1,
		Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{v1alpha1.IPAddress(addr)}},
	}
}

// ports returns the ports of a Service's VirtualServers.
func (s *fixture) ports(name string) []int32 {
	var ports []int32
	for _, vs := range s.servers() {
		if vs.Namespace == keyOf(name).Namespace && vs.Labels[v1alpha1.LabelService] == keyOf(name).Name {
			for _, port := range vs.Spec.Ports {
				ports = append(ports, port.Port)
			}
		}
	}
	return ports
}

func TestWhichVirtualServersReserveAnAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		change   func(*v1alpha1.VirtualServer)
		rejected string
		later    time.Duration
		want     string
	}{
		"allowed":              {want: "192.0.2.2"},
		"with a forged label":  {change: func(vs *v1alpha1.VirtualServer) { vs.Labels = map[string]string{v1alpha1.LabelService: "x"} }, want: "192.0.2.2"},
		"in another namespace": {change: func(vs *v1alpha1.VirtualServer) { vs.Namespace = "outsider" }, want: "192.0.2.1"},
		"of a missing pool":    {change: func(vs *v1alpha1.VirtualServer) { vs.Spec.DirectorPoolName = "none" }, want: "192.0.2.1"},
		"rejected":             {rejected: v1alpha1.ReasonRealServerNotAllowed, want: "192.0.2.1"},
		"rejected after an edit": {
			change: func(vs *v1alpha1.VirtualServer) { vs.Generation = 2 }, rejected: v1alpha1.ReasonRealServerNotAllowed, want: "192.0.2.2",
		},
		"rejected long ago": {
			change: func(vs *v1alpha1.VirtualServer) { vs.Generation = 2 }, rejected: v1alpha1.ReasonRealServerNotAllowed, later: time.Hour, want: "192.0.2.1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec": {"allow": [{"services": "Automatic",
				"addresses": ["192.0.2.0/24"], "namespaceSelector": {"matchExpressions": [{"key": "outside", "operator": "DoesNotExist"}]}}]}}`)
			vs := userServer("a/mine", "192.0.2.1")
			if tc.change != nil {
				tc.change(vs)
			}
			s.create(vs, web("web"), &corev1.Namespace{Name: "a"},
				&corev1.Namespace{Name: "outsider", Labels: map[string]string{"outside": "true"}})
			if tc.rejected != "" {
				s.reject("a/mine", tc.rejected, "rejected")
			}
			s.now = s.now.Add(tc.later)
			s.settle("web")
			s.want("web", tc.want)
		})
	}
}

func TestDeletedServiceAddressIsReserved(t *testing.T) {
	for name, tc := range map[string]struct {
		request func(*corev1.Service)
		waits   time.Duration
	}{
		"requested by another namespace": {pinned("192.0.2.1"), 24 * time.Hour},
		"forged annotation":              {annotated(v1alpha1.AnnotationAssignedAddresses, "192.0.2.1"), 24 * time.Hour},
		"last free address":              {annotated(), 15 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.1")
			s.create(web("web"))
			s.settle("web")
			s.create(web("b/waiting", tc.request))
			s.remove("web")
			s.now = s.now.Add(tc.waits - time.Second)
			s.settle("b/waiting")
			s.want("b/waiting")
			s.create(web("web"))
			s.settle("b/waiting", "web")
			s.want("web", "192.0.2.1")

			s.remove("web")
			s.now = s.now.Add(tc.waits)
			s.settle("b/waiting")
			s.want("b/waiting", "192.0.2.1")
		})
	}
}

func TestReservationEndsWithNamespace(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	s.create(web("preview/web"))
	s.settle("preview/web")
	s.remove("preview/web")
	s.create(web("web", pinned("192.0.2.1")))
	s.settle("web")
	s.want("web", "192.0.2.1")
}

func TestVirtualServerCannotWaitForServiceAddress(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("web"))
	s.settle("web")
	s.create(userServer("b/waiting", "192.0.2.1"), web("sibling", pinned("192.0.2.1"), onPorts(443)))
	s.settle("sibling")
	s.want("sibling", "192.0.2.1")
	s.remove("web")
	s.remove("sibling")
	s.create(web("web"))
	s.settle("web")
	s.want("web", "192.0.2.1")
}

func TestSharedPortIsReservedForDeletedService(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	key := annotated(v1alpha1.AnnotationShare, "key")
	s.create(web("web", key), web("b/other", key, onPorts(443)))
	s.settle("web", "b/other")
	s.edit("b/other", onPorts(80, 443))
	s.remove("web")
	s.settle("b/other")
	s.wantCondition("b/other", metav1.ConditionFalse, ipam.ReasonPortInUse)
	s.create(web("web", key))
	s.settle("b/other", "web")
	s.want("web", "192.0.2.1")
	if got := s.ports("b/other"); !slices.Equal(got, []int32{443}) {
		t.Errorf("the other Service has the ports %v", got)
	}
	s.remove("web")
	s.now = s.now.Add(15 * time.Minute)
	s.settle("b/other")
	s.wantCondition("b/other", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

func TestCiliumSharingAcrossNamespaces(t *testing.T) {
	const key, list = "lbipam.cilium.io/sharing-key", "lbipam.cilium.io/sharing-cross-namespace"
	for name, tc := range map[string]struct {
		first, second []string
		namespace     string
		shares        bool
	}{
		"both list the other":        {[]string{key, "k", list, "c, b"}, []string{key, "k", list, "shop"}, "b", true},
		"both allow all":             {[]string{key, "k", list, "*"}, []string{key, "k", list, "*"}, "b", true},
		"the holder lists another":   {[]string{key, "k", list, "c"}, []string{key, "k", list, "*"}, "b", false},
		"the newcomer lists another": {[]string{key, "k", list, "*"}, []string{key, "k", list, "c"}, "b", false},
		"no list":                    {[]string{key, "k"}, []string{key, "k"}, "b", false},
		"our key, no consent":        {[]string{key, "k"}, []string{v1alpha1.AnnotationShare, "k"}, "b", false},
		"a key with a namespace":     {[]string{key, "k"}, []string{v1alpha1.AnnotationShare, "shop/k"}, "b", false},
		"one namespace, one list":    {[]string{key, "k", list, "c"}, []string{key, "k"}, "shop", true},
		"older names": {
			[]string{"io.cilium/lb-ipam-sharing-key", "k", "io.cilium/lb-ipam-sharing-cross-namespace", "b"}, []string{key, "k", list, "*"}, "b", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.0/24")
			second := tc.namespace + "/second"
			s.create(web("first", annotated(tc.first...)))
			s.settle("first")
			s.create(web(second, annotated(tc.second...), onPorts(443)))
			s.settle(second, "first")
			s.want(second, map[bool]string{true: "192.0.2.1", false: "192.0.2.2"}[tc.shares])
			s.wantCondition("first", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
		})
	}
}

func TestMessagesDoNotNameOtherNamespaces(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("secret/web", annotated("kube-vip.io/loadbalancerIPs", "192.0.2.1")), userServer("secret/inside", "192.0.2.2"), userServer("secret/outside", "198.51.100.1"))
	s.settle("secret/web")
	s.create(web("service", annotated("kube-vip.io/loadbalancerIPs", "192.0.2.1"), onPorts(8080)), web("server", pinned("192.0.2.2")), web("probe", pinned("198.51.100.1")))
	s.settle("service", "server", "probe")
	s.wantMessage("service", v1alpha1.AnnotationShare)
	s.wantMessage("probe", "no DirectorPool offers")
	if all := s.message("service") + s.message("server") + s.message("probe") + s.warnings(); strings.Contains(all, "secret") {
		t.Errorf("a message names another namespace: %s", all)
	}
}
