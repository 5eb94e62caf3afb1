package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func onRequest(name string, ranges ...v1alpha1.AddressRange) v1alpha1.AllowRule {
	return v1alpha1.AllowRule{Name: name, Services: v1alpha1.ServicesOnRequest, Addresses: ranges}
}

func TestReservedAddressIsNotAssigned(t *testing.T) {
	type list = []v1alpha1.AddressRange
	for name, tc := range map[string]struct {
		automatic, onRequest list
		want                 string
	}{
		"inside":               {list{"192.0.2.1-192.0.2.9"}, list{"192.0.2.1"}, "192.0.2.2"},
		"across the start":     {list{"192.0.2.2-192.0.2.9"}, list{"192.0.2.1-192.0.2.3"}, "192.0.2.4"},
		"one of a list":        {list{"192.0.2.1", "192.0.2.7", "192.0.2.3"}, list{"192.0.2.1"}, "192.0.2.7"},
		"beside a large range": {list{"192.0.2.1-192.0.2.9"}, list{"192.0.2.1", "10.0.0.0/8"}, "192.0.2.2"},
		"a wider entry":        {list{"192.0.2.1-192.0.2.9"}, list{"192.0.2.0/24"}, "192.0.2.1"},
		"around one of a list": {list{"192.0.2.1-192.0.2.9", "192.0.2.128/25"}, list{"192.0.2.0/26"}, "192.0.2.1"},
		"two of a list":        {list{"192.0.2.1", "192.0.2.2", "192.0.2.7"}, list{"192.0.2.1-192.0.2.2"}, "192.0.2.7"},
		"a larger overlap":     {list{"192.0.2.100-192.0.2.130"}, list{"192.0.2.0/25"}, "192.0.2.100"},
		"the same list":        {list{"192.0.2.1", "192.0.2.7"}, list{"192.0.2.1", "192.0.2.7"}, "192.0.2.1"},
		"all of one family":    {list{"192.0.2.1-192.0.2.9", "2001:db8::/64"}, list{"192.0.2.0/24"}, "192.0.2.1"},
		"half of a /64":        {list{"2001:db8::/64"}, list{"2001:db8::/65"}, "2001:db8:0:0:8000::"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			s.controller.Nodes.Set(&v1alpha1.RealServerNode{
				Name:   "w-1",
				Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.250/24", "2001:db8::2/64"}},
			})
			s.setAllow(automatic("office", tc.automatic...), onRequest("mail", tc.onRequest...))
			service := web("web")
			if name == "half of a /64" {
				service.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv6Protocol}
			}
			s.create(service)
			s.settle("web")
			s.want("web", tc.want)
		})
	}
}

func TestReservedAddressGoesToItsRequestsAndHolders(t *testing.T) {
	s := newFollowingFixture(t, "192.0.2.1-192.0.2.5")
	s.setAllow(automatic("office", "192.0.2.1-192.0.2.5"))
	s.create(web("holder"))
	s.settle("holder")
	s.create(web("named", annotated(v1alpha1.AnnotationRange, "office")))
	s.settle("named")
	s.setAllow(automatic("office", "192.0.2.1-192.0.2.5"), onRequest("static", "192.0.2.1-192.0.2.4"))
	if free := s.free(); free != 1 {
		t.Errorf("%d addresses are free, want 1", free)
	}
	s.create(web("any"), web("pinned", pinned("192.0.2.4")), web("mail", annotated(v1alpha1.AnnotationRange, "static")))
	s.settle("holder", "named", "any", "pinned", "mail")
	for name, want := range map[string]string{
		"holder": "192.0.2.1", "named": "192.0.2.2", "mail": "192.0.2.3", "pinned": "192.0.2.4", "any": "192.0.2.5",
	} {
		s.want(name, want)
	}
	s.wantWarning("")

	// A Service that is recreated without its request does not return to the address.
	s.remove("pinned")
	s.create(web("pinned", func(s *corev1.Service) { s.UID = "another" }))
	s.settle("pinned")
	s.want("pinned")
}
