package service

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
)

func TestSourceRangesReachVirtualServer(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	for name, tc := range map[string]struct {
		ranges, want []string
		annotation   string
	}{
		"all-clients":           {ranges: []string{"10.0.0.0/8", "0.0.0.0/0"}},
		"two-networks":          {ranges: []string{"192.168.0.0/16", " 10.1.2.3/8 ", "10.0.0.0/8"}, want: []string{"10.0.0.0/8", "192.168.0.0/16"}},
		"of-the-other-family":   {ranges: []string{"2001:db8::/32"}, want: []string{"224.0.0.1"}},
		"by-the-old-annotation": {annotation: "10.0.0.0/8, 2001:db8::/32", want: []string{"10.0.0.0/8"}},
	} {
		t.Run(name, func(t *testing.T) {
			service := web(name, func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = tc.ranges })
			service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey] = tc.annotation
			s.create(service)
			s.settle(name)
			if got := s.clients(name); !slices.Equal(got, tc.want) {
				t.Errorf("clients %v, want %v", got, tc.want)
			}
			changed := s.service(name)
			changed.Spec.LoadBalancerSourceRanges = []string{"172.16.0.0/12"}
			if err := s.api.Update(t.Context(), changed); err != nil {
				t.Fatal(err)
			}
			s.settle(name)
			if got := s.clients(name); !slices.Equal(got, []string{"172.16.0.0/12"}) {
				t.Errorf("clients %v after the change", got)
			}
		})
	}
}

// clients returns the source ranges of a Service's VirtualServer.
func (s *fixture) clients(name string) []string {
	s.t.Helper()
	servers := slices.DeleteFunc(s.servers(), func(vs v1alpha1.VirtualServer) bool { return vs.Labels[v1alpha1.LabelService] != name })
	if len(servers) != 1 {
		s.t.Fatalf("%s has %d VirtualServers", name, len(servers))
	}
	var ranges []string
	for _, clients := range servers[0].Spec.SourceRanges {
		ranges = append(ranges, string(clients))
	}
	return ranges
}

// Such a Service must be closed to all clients, not open to all.
func TestInvalidSourceRangesFailClosed(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	many := make([]string, maxRanges+1)
	for i := range many {
		many[i] = fmt.Sprintf("10.%d.%d.0/24", i/256, i%256)
	}
	s.create(
		web("unreadable", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"10.0.0.0/8", "the office"} }),
		web("too-many", func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = many }),
	)
	s.settle("unreadable", "too-many")
	s.wantCondition("unreadable", metav1.ConditionFalse, reasonSourceRanges)
	s.wantCondition("too-many", metav1.ConditionFalse, reasonTooLong)
	if servers := s.servers(); len(servers) != 0 {
		t.Errorf("there are VirtualServers: %+v", servers)
	}
}

func TestSourceRangesCloseTheOmittedFamily(t *testing.T) {
	for name, tc := range map[string]struct {
		ranges []string
		policy string
		want   []v1alpha1.AddressRange
	}{
		"only IPv4":      {ranges: []string{"10.0.0.0/8"}, want: []v1alpha1.AddressRange{"ff02::1"}},
		"both families":  {ranges: []string{"10.0.0.0/8", "fd00::/8"}, want: []v1alpha1.AddressRange{"fd00::/8"}},
		"all of IPv6":    {ranges: []string{"10.0.0.0/8", "::/0"}},
		"all of IPv4":    {ranges: []string{"10.0.0.0/8", "0.0.0.0/0"}},
		"a deny list":    {ranges: []string{"10.0.0.0/8"}, policy: "deny"},
		"no restriction": {},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.1", "2001:db8::1")
			s.create(web("web", preferDualStack, annotated(ciliumSourcePolicy, tc.policy), from(tc.ranges...)))
			s.settle("web")
			s.want("web", "192.0.2.1", "2001:db8::1")
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
			if got := s.servers()[1].Spec.SourceRanges; !slices.Equal(got, tc.want) {
				t.Errorf("the IPv6 address admits %v, want %v", got, tc.want)
			}
			s.wantWarning(map[string]string{"only IPv4": "no client can connect to 2001:db8::1"}[name])
		})
	}
}

func from(ranges ...string) func(*corev1.Service) {
	return func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = ranges }
}

func TestOmittedFamilyIsReportedByItsEffect(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("no-ipv6", preferDualStack, from("10.0.0.0/8")))
	s.settle("no-ipv6")
	s.wantWarning("")
	s.create(web("closed", from("fd00::/8")))
	s.settle("closed")
	s.want("closed", "192.0.2.2")
	s.wantCondition("closed", metav1.ConditionFalse, reasonSourceRanges)
}

// kube-proxy leaves an omitted family open, so it must not handle that address.
func TestClosedAddressIsHiddenFromKubeProxy(t *testing.T) {
	for name, configure := range map[string]func(*Controller, *corev1.Service){
		"internal clients": func(c *Controller, _ *corev1.Service) { c.InternalClients = forwarding.ClusterProxy },
		"default method":   func(c *Controller, _ *corev1.Service) { c.DefaultMethod = v1alpha1.ForwardingMethodClusterProxy },
		"annotation": func(_ *Controller, s *corev1.Service) {
			s.Annotations[v1alpha1.AnnotationForwardingMethod] = "ClusterProxy"
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, service := newFixture(t, "192.0.2.1", "2001:db8::1"), web("web", preferDualStack)
			configure(s.controller, service)
			s.create(append(directorsWith(v1alpha1.KubeProxyIPTables), service)...)
			const vip, proxy = corev1.LoadBalancerIPModeVIP, corev1.LoadBalancerIPModeProxy
			for i, want := range []corev1.LoadBalancerIPMode{vip, proxy, vip} {
				s.edit("web", from([][]string{nil, {"10.0.0.0/8"}, {"10.0.0.0/8", "::/0"}}[i]...))
				s.settle("web")
				got := s.service("web").Status.LoadBalancer.Ingress
				if len(got) != 2 || *got[0].IPMode != vip || *got[1].IPMode != want {
					t.Errorf("step %d: the status is %v, want the modes VIP and %s", i, got, want)
				}
			}
		})
	}
}

func TestLongDenyListFits(t *testing.T) {
	var denied []string
	for i := range maxRanges - 1 {
		denied = append(denied, fmt.Sprintf("10.%d.7.9/32", i), fmt.Sprintf("2001:db8:%x:7::/64", i+1))
	}
	s := newFixture(t, "192.0.2.1", "2001:db8::1")
	s.create(web("web", preferDualStack, annotated(ciliumSourcePolicy, "deny"), from(denied...)))
	s.settle("web")
	s.want("web", "192.0.2.1", "2001:db8::1")
	for i, want := range []v1alpha1.AddressRange{"10.0.7.10-10.1.7.8", "2001:db8:1:8::-2001:db8:2:6:ffff:ffff:ffff:ffff"} {
		if got := s.servers()[i].Spec.SourceRanges; len(got) != maxRanges || got[1] != want {
			t.Errorf("got %d ranges, want %d, of which the second is %s: %v", len(got), maxRanges, want, got)
		}
	}
	s.edit("web", from(append(denied, "11.0.0.1/32")...))
	s.settle("web")
	s.wantCondition("web", metav1.ConditionFalse, reasonTooLong)
}
