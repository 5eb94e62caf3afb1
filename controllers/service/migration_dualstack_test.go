package service

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// The operator moves an existing dual-stack Service to an IPv4-only range, as services.md advises.
func TestOwnRangeDropsTheExistingAddressOfTheOtherFamily(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13")
	s.create(web("web", existing("192.0.2.77", "2001:db8::77"), preferDualStack))
	s.settle("web")
	s.edit("web", annotated(v1alpha1.AnnotationRange, "office"))
	s.settle("web")
	s.restart()
	s.settle("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// The address that it left is in another range, and goes to the next Service.
func TestAbandonedAddressIsInOneStatus(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::10-2001:db8::13")
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Allow = append(pool.Spec.Allow, v1alpha1.AllowRule{Name: "lan", Services: v1alpha1.ServicesOnRequest, Addresses: []v1alpha1.AddressRange{"192.0.2.50"}})
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	s.create(web("web", existing("192.0.2.50", "2001:db8::10"), preferDualStack, annotated(v1alpha1.AnnotationRange, "lan")))
	s.settle("web")
	s.create(web("other/new", preferDualStack))
	s.settle("other/new", "web")
	a, b := s.statusAddresses("web"), s.statusAddresses("other/new")
	for _, addr := range a {
		if slices.Contains(b, addr) {
			t.Errorf("%s is in the status of both Services", addr)
		}
	}
}

// The former load balancer published ipMode Proxy, whose addresses are replaced.
func TestProxyEntriesOfBothFamiliesAreReplaced(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13")
	s.create(web("web", existing("192.0.2.77", "2001:db8::77"), preferDualStack, func(s *corev1.Service) {
		for i := range s.Status.LoadBalancer.Ingress {
			s.Status.LoadBalancer.Ingress[i].IPMode = new(corev1.LoadBalancerIPModeProxy)
		}
	}))
	s.settle("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// K3s's Traefik on a dual-stack cluster, with an IPv4 range.
func TestNodeAddressesOfBothFamiliesAreReplaced(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13")
	node := &corev1.Node{Name: "n1", Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: "192.0.2.2"}, {Type: corev1.NodeInternalIP, Address: "2001:db8::2"},
	}}}
	s.create(node, web("web", existing("192.0.2.2", "2001:db8::2"), preferDualStack))
	s.controller.Nodes.Set(node)
	s.settle("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// Only the IPv4 range is configured, and the operator then makes the Service SingleStack.
func TestSingleStackDropsTheAwaitedAddress(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13")
	s.create(web("web", existing("192.0.2.12", "2001:db8::77"), preferDualStack))
	s.settle("web")
	s.edit("web", func(s *corev1.Service) {
		s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicySingleStack)
		s.Spec.IPFamilies = s.Spec.IPFamilies[:1]
	})
	s.settle("web")
	s.restart()
	s.settle("web")
	s.want("web", "192.0.2.12")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

func TestRequestedAddressOutsideTheRangesStaysInTheStatus(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13")
	request := annotated("metallb.io/loadBalancerIPs", "192.0.2.12,2001:db8::77")
	s.create(web("web", existing("192.0.2.12", "2001:db8::77"), preferDualStack, request))
	s.settle("web")
	if got := s.statusAddresses("web"); !slices.Contains(got, "2001:db8::77") {
		t.Errorf("the status has only %v", got)
	}
}

func TestAwaitedAddressStaysUntilItsSuccessorIsAnnounced(t *testing.T) {
	for key, value := range map[string]string{v1alpha1.AnnotationAddresses: "192.0.2.12,2001:db8::12", v1alpha1.AnnotationRange: "office"} {
		s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::10-2001:db8::13")
		s.create(web("web", existing("192.0.2.12", "2001:db8::77"), preferDualStack))
		s.settle("web")
		s.paused = true
		s.edit("web", annotated(key, value))
		s.settle("web")
		before := s.statusAddresses("web")
		s.paused = false
		s.settle("web")
		if after := s.statusAddresses("web"); !slices.Contains(before, "2001:db8::77") || slices.Contains(after, "2001:db8::77") {
			t.Errorf("with %s, the status has %v before the announcement and %v after it", key, before, after)
		}
	}
}

// settleAnnouncing reconciles Services while directors announce only the given address.
func (s *fixture) settleAnnouncing(addr string, names ...string) {
	s.paused = true
	s.settle(names...)
	for _, server := range s.servers() {
		if string(server.Spec.Addresses[0]) != addr {
			continue
		}
		server.Status.Addresses = []v1alpha1.AddressStatus{{Address: addr, Director: "lb-1"}}
		if err := s.api.Status().Update(s.t.Context(), &server); err != nil {
			s.t.Fatal(err)
		}
	}
	s.settle(names...)
}

func TestKeptAddressDoesNotCountAsAnnounced(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::10-2001:db8::13")
	proxied := func(service *corev1.Service) {
		for i := range service.Status.LoadBalancer.Ingress {
			service.Status.LoadBalancer.Ingress[i].IPMode = new(corev1.LoadBalancerIPModeProxy)
		}
	}
	request := annotated(v1alpha1.AnnotationAddresses, "192.0.2.12,2001:db8::12")
	s.create(web("web", existing("192.0.2.12", "2001:db8::77"), proxied, preferDualStack, request))
	s.settleAnnouncing("192.0.2.12", "web")
	if meta.IsStatusConditionTrue(s.service("web").Status.Conditions, v1alpha1.ConditionAddressReady) {
		t.Error("AddressReady is True, but no director announces an IPv6 address")
	}
}

func TestAddressThatAnotherServiceCanGetIsNotKept(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::10-2001:db8::13")
	request := annotated(v1alpha1.AnnotationAddresses, "192.0.2.12,2001:db8::12")
	s.create(web("web", existing("192.0.2.12", "2001:db8::10"), preferDualStack, request))
	s.settleAnnouncing("192.0.2.12", "web")
	if got := s.statusAddresses("web"); slices.Contains(got, "2001:db8::10") {
		t.Errorf("the status has %v, although no claim protects 2001:db8::10", got)
	}
}

// K3s publishes the addresses of nodes, which no Service can get even if a range covers them.
func TestNodeAddressInsideARangeStaysUntilItsSuccessorIsAnnounced(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::1-2001:db8::ff")
	node := &corev1.Node{Name: "n1"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.2"}, {Type: corev1.NodeInternalIP, Address: "2001:db8::2"}}
	s.create(node, web("web", existing("192.0.2.2", "2001:db8::2"), preferDualStack))
	s.controller.Nodes.Set(node)
	s.settleAnnouncing("192.0.2.10", "web")
	if got := s.statusAddresses("web"); !slices.Contains(got, "192.0.2.10") || !slices.Contains(got, "2001:db8::2") {
		t.Errorf("the status has %v, want 192.0.2.10 and the node's IPv6 address", got)
	}
}
