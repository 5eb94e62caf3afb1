package service

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
)

func TestCleanupFinalizerIsRemovedOnlyFromManagedServices(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	both := []string{"example.com/backup", cleanupFinalizer}
	held := func(s *corev1.Service) { s.Finalizers = both }
	s.create(web("stays", held), web("ours", held),
		web("class", held, func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("example.com/other") }),
		web("cloud", held, func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.7"}}
		}))
	for name, want := range map[string][]string{"stays": both, "ours": both[:1], "class": both, "cloud": both} {
		s.settle(name)
		if name != "stays" {
			if err := s.api.Delete(t.Context(), web(name)); err != nil {
				t.Fatal(err)
			}
		}
		s.settle(name)
		if diff := cmp.Diff(want, s.service(name).Finalizers); diff != "" {
			t.Errorf("the finalizers of %s (-want +got):\n%s", name, diff)
		}
	}
}
