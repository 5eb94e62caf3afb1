package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// occupy has a director find another host at an address, and the manager work on whom that concerns.
func (s *setting) occupy(addr string) {
	s.t.Helper()
	for _, name := range s.made.occupiedChanged(nil, &v1alpha1.Director{Status: v1alpha1.DirectorStatus{OccupiedAddresses: []string{addr}}}) {
		s.work(name.Name)
	}
}

func TestANewServicePassesOverTheAddressesOfOtherHosts(t *testing.T) {
	s := newSetting(t, "192.0.2.1-192.0.2.3")
	s.waits = true
	s.create(web("web"), web("later"))
	s.work("web")
	s.occupy("192.0.2.1")
	s.occupy("192.0.2.2")
	s.waits = false
	s.work("web")
	s.want("web", "192.0.2.3")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("there are %d VirtualServers, want one", len(servers))
	}
	s.now = s.now.Add(avoided)
	s.work("later")
	s.want("later", "192.0.2.1")
}

func TestAServiceWaitsForAnotherHostsAddress(t *testing.T) {
	for name, change := range map[string]func(*corev1.Service){
		"that it asks for":      func(s *corev1.Service) { s.Annotations[v1alpha1.AnnotationAddresses] = "192.0.2.1" },
		"that its backup names": func(s *corev1.Service) { s.Annotations[v1alpha1.AnnotationAssignedAddresses] = "192.0.2.1" },
		"that clients know": func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSetting(t, "192.0.2.0/24")
			s.waits = true
			s.create(web("web", change))
			s.work("web")
			s.occupy("192.0.2.1")
			s.waits = false
			s.work("web")
			s.want("web", "192.0.2.1")

			// The other host is gone, so the address is the Service's when that is made anew.
			if err := s.api.Delete(t.Context(), web("web")); err != nil {
				t.Fatal(err)
			}
			s.work("web")
			s.create(web("web"))
			s.work("web")
			s.want("web", "192.0.2.1")
		})
	}
}
