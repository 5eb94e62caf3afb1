package service

import (
	"fmt"
	"math"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// free scrapes lvs_range_free_addresses of the default pool's first range.
func (s *fixture) free() int {
	s.t.Helper()
	counter := &Counter{Client: s.api, Services: s.controller, Now: s.controller.Now}
	if _, err := counter.Reconcile(s.t.Context(), reconcile.Request{NamespacedName: keyOf("/default")}); err != nil {
		s.t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(counter)
	families, err := registry.Gather()
	if err != nil || len(families) == 0 || families[0].GetName() != "lvs_range_free_addresses" {
		s.t.Fatalf("got the metrics %v and the error %v", families, err)
	}
	return int(families[0].GetMetric()[0].GetGauge().GetValue())
}

func TestFreeAddressesAreThoseThatServicesGet(t *testing.T) {
	type ranges = []v1alpha1.AddressRange
	onNode := func(s *fixture) {
		s.controller.Nodes.Set(&v1alpha1.RealServerNode{
			Name: "w-1", Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.125/25"}},
		})
	}
	inVirtualServer := func(s *fixture) {
		vs := &v1alpha1.VirtualServer{Namespace: "shop", Name: "own"}
		vs.Spec.Addresses = []v1alpha1.IPAddress{"192.0.2.2"}
		s.create(vs)
	}
	inAnotherPool := func(s *fixture) {
		pool := &v1alpha1.DirectorPool{Name: "branch"}
		pool.Spec.Allow = []v1alpha1.AllowRule{automatic("branch", "192.0.2.1")}
		s.create(pool, web("early"))
		s.settle("early")
	}
	for name, tc := range map[string]struct {
		ranges  ranges
		prepare func(*fixture)
		want    int
	}{
		".255 and .0":                     {ranges{"192.0.2.254-192.0.3.1"}, nil, 2},
		"node, broadcast and unreachable": {ranges{"192.0.2.124-192.0.2.130"}, onNode, 2},
		"a VirtualServer":                 {ranges{"192.0.2.1-192.0.2.2"}, inVirtualServer, 1},
		"overlapping ranges":              {ranges{"192.0.2.1-192.0.2.2", "192.0.2.2"}, nil, 2},
		"overlapping pools":               {ranges{"192.0.2.1-192.0.2.2"}, inAnotherPool, 1},
		"beside IPv6":                     {ranges{"192.0.2.1", "2001:db8::/120"}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, tc.ranges...)
			if tc.prepare != nil {
				tc.prepare(s)
			}
			for left := tc.want; left >= 0; left-- {
				if got := s.free(); got != left {
					t.Fatalf("%d addresses are free, want %d", got, left)
				}
				name := fmt.Sprint("web-", left)
				s.create(web(name))
				s.settle(name)
				if got := s.statusAddresses(name); (len(got) == 0) != (left == 0) {
					t.Fatalf("with %d free addresses, a Service gets %v", left, got)
				}
			}
			s.wantCondition("web-0", metav1.ConditionFalse, ipam.ReasonRangeExhausted)
		})
	}
}

func TestFreeAddressesOfALargeRange(t *testing.T) {
	s := newFixture(t, "2001:db8::/64")
	s.create(web("web", func(s *corev1.Service) { s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv6Protocol} }))
	s.settle("web")
	if got, want := s.free(), math.MaxInt32-1; got != want {
		t.Errorf("%d addresses are free, want %d", got, want)
	}
}

// The nodes may lack IPv6, or have another prefix by now. That does not exhaust the range's IPv4 addresses.
func TestFreeAddressesIgnoreAnUnreachableFamily(t *testing.T) {
	s := newFixture(t, "192.0.2.1-192.0.2.10", "2001:db8::/120")
	s.controller.Nodes.Set(&v1alpha1.RealServerNode{
		Name: "w-1", Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.125/24"}},
	})
	s.create(web("web"))
	s.settle("web")
	if got := s.free(); got < 9 {
		t.Errorf("%d addresses are free, although a Service has got %v and nine more can follow", got, s.statusAddresses("web"))
	}
}
