package service

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const (
	oldRange, newRange     = "192.0.2.1-192.0.2.9", "198.51.100.1-198.51.100.9"
	oldAddress, newAddress = "192.0.2.1", "198.51.100.1"
)

func newFollowingFixture(t *testing.T, ranges ...v1alpha1.AddressRange) *fixture {
	s := newFixture(t, ranges...)
	s.controller.FollowRanges = true
	return s
}

func automatic(name string, ranges ...v1alpha1.AddressRange) v1alpha1.AllowRule {
	return v1alpha1.AllowRule{Name: name, Services: v1alpha1.ServicesAutomatic, Addresses: ranges}
}

// setAllow replaces the allow list of the default pool.
func (s *fixture) setAllow(rules ...v1alpha1.AllowRule) {
	s.t.Helper()
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(s.t.Context(), types.NamespacedName{Name: "default"}, &pool); err != nil {
		s.t.Fatal(err)
	}
	pool.Spec.Allow = rules
	if err := s.api.Update(s.t.Context(), &pool); err != nil {
		s.t.Fatal(err)
	}
}

// wantOnly checks the addresses of all AddressClaims and of all VirtualServers.
func (s *fixture) wantOnly(addrs ...string) {
	s.t.Helper()
	var claims v1alpha1.AddressClaimList
	if err := s.api.List(s.t.Context(), &claims); err != nil {
		s.t.Fatal(err)
	}
	var claimed, served []string
	for _, claim := range claims.Items {
		claimed = append(claimed, string(claim.Spec.Address))
	}
	for _, vs := range s.servers() {
		served = append(served, string(vs.Spec.Addresses[0]))
	}
	for kind, got := range map[string][]string{"AddressClaims": claimed, "VirtualServers": served} {
		if got = slices.Compact(slices.Sorted(slices.Values(got))); !slices.Equal(got, addrs) {
			s.t.Errorf("the %s have %v, want %v", kind, got, addrs)
		}
	}
}

// moves drains the recorded events and returns those about replaced addresses.
func (s *fixture) moves() (messages []string) {
	for len(s.events.Events) > 0 {
		if message, found := strings.CutPrefix(<-s.events.Events, "Normal AddressReplaced "); found {
			messages = append(messages, message)
		}
	}
	return messages
}

func TestServicesFollowEveryChange(t *testing.T) {
	for name, service := range map[string]*corev1.Service{
		"plain":                    web("web"),
		"with the range's name":    web("web", annotated(v1alpha1.AnnotationRange, "office")),
		"with MetalLB's pool name": web("web", annotated("metallb.io/address-pool", "office")),
		"adopted":                  web("web", migrated(oldAddress)),
		"delegated":                web("web", annotated(v1alpha1.AnnotationForwardingMethod, "ClusterProxy")),
	} {
		t.Run(name, func(t *testing.T) {
			s := newFollowingFixture(t, oldRange)
			s.create(service)
			s.settle("web")
			before := oldAddress
			for _, after := range []string{newAddress, "203.0.113.1", oldAddress} {
				s.setAllow(automatic("office", v1alpha1.AddressRange(after)))
				s.paused = true
				s.settle("web")
				s.want("web", before)

				s.restart()
				s.controller.FollowRanges, s.paused = true, false
				s.settle("web")
				s.want("web", after)
				s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
				s.wantOnly(after)
				if got, want := s.moves(), []string{after + " replaces " + before + ", which is no longer in any range"}; !slices.Equal(got, want) {
					t.Errorf("got the events %q, want %q", got, want)
				}
				before = after
			}
		})
	}
}

func TestOnlyTheAffectedFamilyFollows(t *testing.T) {
	s := newFollowingFixture(t, oldRange, "2001:db8:1::/64")
	s.create(web("web", func(s *corev1.Service) { s.Spec.IPFamilies = append(s.Spec.IPFamilies, corev1.IPv6Protocol) }))
	s.settle("web")
	s.setAllow(automatic("office", oldRange))
	s.settle("web")
	s.want("web", oldAddress, "2001:db8:1::1")

	s.setAllow(automatic("office", oldRange, "2001:db8:2::/64"))
	s.settle("web")
	s.want("web", oldAddress, "2001:db8:2::1")
	s.wantOnly(oldAddress, "2001:db8:2::1")
}

func TestServicesStayByDefault(t *testing.T) {
	s := newFixture(t, oldRange)
	s.create(web("web"))
	s.settle("web")
	s.setAllow(automatic("office", newRange))
	s.settle("web")
	s.want("web", oldAddress)
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAddressOutsideRange)
	s.wantMessage("web", "services.followRanges would replace "+oldAddress)
}

func TestAddressesThatDoNotFollow(t *testing.T) {
	type rules = []v1alpha1.AllowRule
	type services = []*corev1.Service
	replaced := rules{automatic("office", newRange)}
	keyed := annotated(v1alpha1.AnnotationShare, "key")
	restricted := automatic("office", oldRange)
	restricted.NamespaceSelector.MatchLabels = map[string]string{"team": "a"}
	for name, tc := range map[string]struct {
		services services
		allow    rules
		why      string
	}{
		"requested":            {services{web("web", pinned(oldAddress))}, replaced, "the Service requests it"},
		"requested of MetalLB": {services{web("web", annotated("metallb.io/loadBalancerIPs", oldAddress))}, replaced, "the Service requests it"},
		"no range":             {services{web("web")}, nil, "no range of that family"},
		"only IPv6":            {services{web("web")}, rules{automatic("office", "2001:db8::/64")}, "no range of that family"},
		"range renamed": {
			services{web("web", annotated(v1alpha1.AnnotationRange, "office"))}, rules{automatic("lab", newRange)}, "no range of that family",
		},
		"reversed range": {services{web("web")}, rules{automatic("office", "192.0.2.9-192.0.2.1", newRange)}, "ends before it begins"},
		"selector":       {services{web("web")}, rules{restricted, automatic("lab", newRange)}, "in a range for other Services"},
		"shared with a request": {
			services{web("web", keyed), web("mail", keyed, pinned(oldAddress), onPorts(25))}, replaced, "another Service on this address cannot move",
		},
		"shared without a key": {
			services{web("web", migrated(oldAddress)), web("mail", migrated(oldAddress), onPorts(25))}, replaced, "no common sharing key",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFollowingFixture(t, oldRange)
			var names []string
			for _, service := range tc.services {
				s.create(service)
				names = append(names, service.Name)
			}
			s.settle(names...)
			s.setAllow(tc.allow...)
			s.settle(names...)
			s.wantOnly(oldAddress)
			s.want("web", oldAddress)
			s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAddressOutsideRange)
			s.wantMessage("web", tc.why)
		})
	}
}

func TestMissingPoolMovesNothing(t *testing.T) {
	s := newFollowingFixture(t, newRange)
	// Pools are used in the order of their names.
	second := &v1alpha1.DirectorPool{Name: "branch"}
	second.Spec.Allow = []v1alpha1.AllowRule{automatic("branch", oldRange)}
	s.create(second, web("web"))
	s.settle("web")
	if err := s.api.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	s.want("web", oldAddress)
	s.wantOnly(oldAddress)
}

func TestAddressOfAnotherLoadBalancerDoesNotFollow(t *testing.T) {
	s := newFollowingFixture(t, newRange)
	s.create(web("web", migrated(oldAddress)))
	s.settle("web")
	s.want("web", oldAddress)
	s.wantOnly()
}

func TestSharersFollowTogether(t *testing.T) {
	s := newFollowingFixture(t, oldRange)
	keyed := annotated(v1alpha1.AnnotationShare, "key")
	s.create(web("mail", keyed, onPorts(25)), web("other"), web("web", keyed))
	s.settle("mail", "other", "web")
	s.setAllow(automatic("office", newRange))
	s.settle("mail") // The others lag behind by a whole move.
	s.settle("other", "web")
	s.want("mail", newAddress)
	s.want("web", newAddress)
	s.wantOnly(newAddress, "198.51.100.2")
}

func TestSharerFollowsAChangedRequest(t *testing.T) {
	s := newFollowingFixture(t, oldRange)
	keyed := annotated(v1alpha1.AnnotationShare, "key")
	s.create(web("mail", keyed, pinned(oldAddress), onPorts(25)), web("web", keyed))
	s.settle("web", "mail")
	s.setAllow(automatic("office", newRange))
	s.edit("mail", pinned("198.51.100.7"))
	s.settle("web", "mail")
	s.wantOnly("198.51.100.7")
}

func TestFullRangeLeavesTheOldAddress(t *testing.T) {
	s := newFollowingFixture(t, oldRange)
	s.create(web("first"), web("second"))
	s.settle("first", "second")
	s.setAllow(automatic("office", newAddress))
	s.settle("first", "second")
	s.want("first", newAddress)
	s.want("second", "192.0.2.2")
	s.wantOnly("192.0.2.2", newAddress)
	s.wantCondition("second", metav1.ConditionFalse, ipam.ReasonRangeExhausted)
	s.wantMessage("second", "keeps 192.0.2.2, which is in no range")

	s.setAllow(automatic("office", newRange))
	s.settle("second")
	s.want("second", "198.51.100.2")
}

// After a restart, the nodes may not have reported the network of the new range yet.
func TestUnreachableRangeLeavesTheOldAddress(t *testing.T) {
	s := newFollowingFixture(t, oldRange)
	s.controller.Nodes.Set(&v1alpha1.RealServerNode{
		Name: "w-1", Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.65/24"}},
	})
	s.create(web("web"))
	s.settle("web")
	s.setAllow(automatic("office", newRange))
	s.settle("web")
	s.want("web", oldAddress)
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
}
