package service

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const (
	metalLBAddresses = "metallb.io/loadBalancerIPs"
	metalLBPool      = "metallb.io/address-pool"
	metalLBKey       = "metallb.io/allow-shared-ip"
)

// newMigration has an Automatic range with both families, and an OnRequest range named public.
func newMigration(t *testing.T) *fixture {
	t.Helper()
	s := newFixture(t, "192.0.2.10-192.0.2.13", "2001:db8::10-2001:db8::13")
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Allow = append(pool.Spec.Allow, v1alpha1.AllowRule{
		Name: "public", Services: v1alpha1.ServicesOnRequest, Addresses: []v1alpha1.AddressRange{"198.51.100.10", "2001:db8:1::10"},
	})
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	return s
}

// existing gives a Service the status that another load balancer wrote, and the families of its addresses.
func existing(addrs ...string) func(*corev1.Service) {
	return func(s *corev1.Service) {
		s.Spec.IPFamilies = nil
		for _, addr := range addrs {
			s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{
				IP: addr, IPMode: new(corev1.LoadBalancerIPModeVIP),
			})
			family := corev1.IPv4Protocol
			if netip.MustParseAddr(addr).Is6() {
				family = corev1.IPv6Protocol
			}
			if !slices.Contains(s.Spec.IPFamilies, family) {
				s.Spec.IPFamilies = append(s.Spec.IPFamilies, family)
			}
		}
	}
}

func preferDualStack(s *corev1.Service) {
	s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
}

// onInterface lets the agent of node n1 report its own addresses, and the VIPs that kube-vip has added.
func (s *fixture) onInterface(vips ...string) {
	addrs := []string{"192.0.2.2/24", "2001:db8::2/64"}
	for _, vip := range vips {
		addr := netip.MustParseAddr(vip)
		addrs = append(addrs, netip.PrefixFrom(addr, addr.BitLen()).String())
	}
	s.controller.Nodes.Set(&v1alpha1.RealServerNode{
		Name: "n1", Status: v1alpha1.RealServerNodeStatus{Addresses: addrs},
	})
}

// wantHeld checks the addresses whose AddressClaims list a Service.
func (s *fixture) wantHeld(name string, addrs ...string) {
	s.t.Helper()
	if got, want := formatList(s.controller.claims.heldBy(keyOf(name))), strings.Join(addrs, ","); got != want {
		s.t.Errorf("%s holds %q, want %q", name, got, want)
	}
}

func TestExistingAddressWaitsWhileNodeHasIt(t *testing.T) {
	for name, tc := range map[string]struct {
		addr        string
		annotations []string
	}{
		"no request":        {"192.0.2.12", nil},
		"IPv6":              {"2001:db8::12", nil},
		"request":           {"192.0.2.12", []string{"kube-vip.io/loadbalancerIPs", "192.0.2.12"}},
		"list of addresses": {"192.0.2.12", []string{v1alpha1.AnnotationAddresses, "192.0.2.11,192.0.2.12"}},
		"MetalLB's pool":    {"192.0.2.12", []string{metalLBPool, "office"}},
		"MetalLB's key":     {"192.0.2.12", []string{metalLBKey, "key"}},
		"our range":         {"192.0.2.12", []string{v1alpha1.AnnotationRange, "office"}},
		"our key":           {"192.0.2.12", []string{v1alpha1.AnnotationShare, "key"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t)
			s.onInterface(tc.addr)
			s.create(web("web", existing(tc.addr), annotated(tc.annotations...)))
			s.settle("web")
			s.want("web", tc.addr)
			s.wantHeld("web")
			s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
			s.wantMessage("web", tc.addr+" is an address of node n1; the Service waits")
			s.onInterface()
			s.settle("web")
			s.want("web", tc.addr)
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
		})
	}
}

func TestExistingAddressOutsideRangesWaitsWhileNodeHasIt(t *testing.T) {
	s := newMigration(t)
	s.onInterface("192.0.2.77")
	s.create(web("web", existing("192.0.2.77")))
	s.settle("web")
	s.want("web", "192.0.2.77")
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
}

// kube-vip lets namespaces share an address without a key.
func TestExistingAddressWaitsForSharingKey(t *testing.T) {
	s := newMigration(t)
	s.create(web("a/web", existing("192.0.2.12")), web("b/mail", existing("192.0.2.12"), onPorts(25)))
	s.settle("a/web", "b/mail")
	s.wantCondition("b/mail", metav1.ConditionFalse, ipam.ReasonAddressInUse)
	s.edit("a/web", annotated(v1alpha1.AnnotationShare, "key"))
	s.edit("b/mail", annotated(v1alpha1.AnnotationShare, "key"))
	s.settle("a/web", "b/mail")
	s.wantHeld("a/web", "192.0.2.12")
	s.wantHeld("b/mail", "192.0.2.12")
}

func TestWaitingServiceCanRequestAnotherAddress(t *testing.T) {
	s := newMigration(t)
	s.onInterface("192.0.2.12")
	s.create(web("web", existing("192.0.2.12")))
	s.settle("web")
	s.edit("web", pinned("192.0.2.13"))
	s.settle("web")
	s.want("web", "192.0.2.13")
}

func TestSecondFamilyStaysInStatusUntilAdopted(t *testing.T) {
	for name, tc := range map[string]struct{ onNode, want string }{
		"IPv4 waits": {"192.0.2.12", "2001:db8::12"},
		"IPv6 waits": {"2001:db8::12", "192.0.2.12"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t)
			s.onInterface(tc.onNode)
			s.create(web("web", existing("192.0.2.12", "2001:db8::12"), preferDualStack))
			s.settle("web")
			s.want("web", tc.want, tc.onNode)
			s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
			s.onInterface()
			s.settle("web")
			s.want("web", "192.0.2.12", "2001:db8::12")
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
		})
	}
	t.Run("outside the ranges", func(t *testing.T) {
		s := newMigration(t)
		s.create(web("web", existing("192.0.2.12", "2001:db8::77"), preferDualStack))
		s.settle("web")
		s.want("web", "192.0.2.12", "2001:db8::77")
		s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
	})
	t.Run("another host still answers", func(t *testing.T) {
		s := newMigration(t)
		s.paused = true
		s.create(web("web", existing("192.0.2.12", "2001:db8::12"), preferDualStack))
		s.settle("web")
		first := s.servers()[0]
		first.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.0.2.12", Director: "lb-1"}}
		if err := s.api.Status().Update(t.Context(), &first); err != nil {
			t.Fatal(err)
		}
		s.occupy("2001:db8::12")
		s.paused = false
		s.settle("web")
		s.want("web", "192.0.2.12", "2001:db8::12")
	})
}

// The load balancer of K3s publishes the addresses of nodes.
func TestAddressInNodeStatusIsReplacedWithWarning(t *testing.T) {
	for name, addr := range map[string]string{"outside the ranges": "192.0.2.2", "inside a range": "192.0.2.12"} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t)
			node := &corev1.Node{
				Name:   "n1",
				Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: addr}}},
			}
			s.create(node, web("web", existing(addr)))
			s.controller.Nodes.Set(node)
			s.settle("web")
			s.want("web", "192.0.2.10")
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
			want := "Warning AnotherLoadBalancer 192.0.2.10 replaces " + addr + " in the Service's status, which is an address of node n1\n"
			if got := s.warnings(); got != want {
				t.Errorf("got the warnings %q, want %q", got, want)
			}
		})
	}
}

// The import splits a pool with more than 64 ranges, and only the first entry has the pool's name.
func TestExistingAddressOutsideNamedPoolStays(t *testing.T) {
	s := newMigration(t)
	s.create(web("web", existing("198.51.100.10"), annotated(metalLBPool, "office")))
	s.settle("web")
	s.restart()
	s.settle("web")
	s.want("web", "198.51.100.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

func TestOnlyOurKeyReachesOnRequestRange(t *testing.T) {
	for name, tc := range map[string]struct {
		annotations []string
		want        []string
	}{
		"MetalLB's key":          {[]string{metalLBKey, "true"}, []string{"192.0.2.10", "2001:db8::10"}},
		"PureLB's key":           {[]string{"purelb.io/allow-shared-ip", "true"}, []string{"192.0.2.10", "2001:db8::10"}},
		"MetalLB's key and pool": {[]string{metalLBKey, "true", metalLBPool, "public"}, []string{"198.51.100.10", "2001:db8:1::10"}},
		"key and one address":    {[]string{metalLBKey, "true", metalLBAddresses, "198.51.100.10"}, []string{"198.51.100.10", "2001:db8::10"}},
		"our key":                {[]string{v1alpha1.AnnotationShare, "true"}, []string{"198.51.100.10", "2001:db8:1::10"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t)
			s.create(web("edge/ingress", existing("198.51.100.10", "2001:db8:1::10"), annotated(metalLBKey, "true", metalLBPool, "public")),
				web("data/database", onPorts(5432), preferDualStack, annotated(tc.annotations...)))
			s.settle("data/database", "edge/ingress")
			s.want("edge/ingress", "198.51.100.10", "2001:db8:1::10")
			s.want("data/database", tc.want...)
		})
	}
}

func TestKeyOfOtherLoadBalancerJoinsAutomaticRange(t *testing.T) {
	s := newMigration(t)
	key := annotated(metalLBKey, "true")
	s.create(web("a/web", key, existing("192.0.2.12")), web("b/mail", key, onPorts(25)))
	s.settle("a/web", "b/mail")
	s.want("b/mail", "192.0.2.12")
}

func TestSharedOnRequestAddressStaysWithItsService(t *testing.T) {
	s := newMigration(t)
	key := annotated(metalLBKey, "true")
	s.create(web("ingress", key, annotated(metalLBPool, "public")), web("database", key, onPorts(5432), existing("198.51.100.10")))
	s.settle("ingress", "database")
	s.restart()
	s.settle("ingress", "database")
	s.want("database", "198.51.100.10")
	s.remove("database")
	s.create(web("database", key, onPorts(5432)))
	s.settle("database")
	s.want("database", "198.51.100.10")
}

func TestServicesWithOneKeyAndTwoAddressesStayReady(t *testing.T) {
	s := newMigration(t)
	key := annotated(metalLBKey, "true")
	s.create(web("web", key, existing("192.0.2.10")), web("post/mail", key, onPorts(25), existing("192.0.2.12"), pinned("192.0.2.12")))
	s.settle("web", "post/mail")
	s.want("web", "192.0.2.10")
	s.want("post/mail", "192.0.2.12")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	s.wantCondition("post/mail", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	if got := s.warnings(); !strings.Contains(got, ipam.ReasonNotShared) {
		t.Errorf("got the warnings %q, want %s", got, ipam.ReasonNotShared)
	}
}

func TestRemovingKeyDoesNotEndSharing(t *testing.T) {
	s := newMigration(t)
	key := annotated(metalLBKey, "true")
	s.create(web("a/web", key), web("b/mail", key, onPorts(25)))
	s.settle("a/web", "b/mail")
	s.edit("b/mail", annotated(metalLBKey, ""))
	s.settle("a/web", "b/mail")
	s.want("b/mail", "192.0.2.10")
	s.edit("b/mail", pinned("192.0.2.11"))
	s.settle("b/mail")
	s.want("b/mail", "192.0.2.11")
}

func TestExistingAddressesOutsideNodeNetworksAreAdopted(t *testing.T) {
	for _, addr := range []string{"198.51.100.10", "2001:db8:1::10"} {
		s := newMigration(t)
		s.onInterface()
		s.create(web("plain", existing(addr), annotated(metalLBPool, "public")),
			web("fixed", existing(addr), onPorts(25), annotated(metalLBAddresses, addr)),
			web("new", onPorts(53), pinned("198.51.100.10")), web("ranged", annotated(metalLBPool, "public")))
		s.settle("plain", "fixed", "new", "ranged")
		s.wantHeld("plain", addr)
		s.wantHeld("fixed", addr)
		for _, name := range []string{"new", "ranged"} {
			s.wantCondition(name, metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
			s.wantMessage(name, "pool.interface")
		}
	}
}

func TestMalformedRequestGetsNoArbitraryAddress(t *testing.T) {
	variable := annotated(metalLBAddresses, "${DNS_ADDRESS}")
	for name, tc := range map[string]struct {
		service *corev1.Service
		want    []string
	}{
		"MetalLB's annotation": {web("dns", variable), nil},
		"our annotation":       {web("dns", pinned("192.0.2.11/32")), nil},
		"the field":            {web("dns", func(s *corev1.Service) { s.Spec.LoadBalancerIP = "192.0.2" }), nil},
		"with a range":         {web("dns", variable, annotated(metalLBPool, "public")), nil},
		"with a key":           {web("dns", variable, onPorts(53), annotated(v1alpha1.AnnotationShare, "key")), nil},
		"one valid family":     {web("dns", preferDualStack, pinned("192.0.2.11,2001:db8:::11")), []string{"192.0.2.11"}},
		"existing address":     {web("dns", variable, existing("192.0.2.12"), preferDualStack), []string{"192.0.2.12"}},
		"restored":             {web("dns", variable, annotated(v1alpha1.AnnotationAssignedAddresses, "192.0.2.12")), []string{"192.0.2.12"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t)
			s.create(web("web", pinned("192.0.2.13"), annotated(v1alpha1.AnnotationShare, "key")), tc.service)
			s.settle("web", "dns")
			s.wantHeld("dns", tc.want...)
			s.wantCondition("dns", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
			s.wantMessage("dns", "is not an IP address")
		})
	}
	t.Run("corrected, and broken again", func(t *testing.T) {
		s := newMigration(t)
		s.create(web("dns", variable))
		s.settle("dns")
		for _, change := range []func(*corev1.Service){annotated(metalLBAddresses, "192.0.2.12"), variable} {
			s.edit("dns", change)
			s.settle("dns")
			s.want("dns", "192.0.2.12")
		}
	})
}

// Advice to extend the range would only lead to a second refusal.
func TestRequestForNodeAddressNamesTheNode(t *testing.T) {
	for _, addr := range []string{"192.0.2.2", "2001:db8::2", "192.0.2.12"} {
		s := newMigration(t)
		s.onInterface("192.0.2.12")
		s.create(web("web", preferDualStack, pinned(addr)))
		s.settle("web")
		s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
		s.wantWarning(addr + " is an address of node n1; request another address\n")
	}
}
