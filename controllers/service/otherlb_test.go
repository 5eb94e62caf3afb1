package service

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func TestOtherLoadBalancerIsTheOwnerOfTheAddresses(t *testing.T) {
	const addresses, conditions = `{"f:status":{"f:loadBalancer":{"f:ingress":{}}}}`, `{"f:status":{"f:conditions":{}}}`
	for _, tc := range []struct {
		// writes has field managers and their fields, oldest first.
		writes       [][2]string
		want, advice string
	}{
		{[][2]string{{"k3s", addresses}, {"lvs-manager/service-status", conditions}}, "k3s", "--disable=servicelb"},
		{[][2]string{{"controller", addresses}, {"mesh", conditions}}, "controller", "services.withoutClass=false"},
		{[][2]string{{fieldManager, addresses}, {"mesh", "{"}}, "another controller", "remove"},
	} {
		var service corev1.Service
		for i, write := range tc.writes {
			service.ManagedFields = append(service.ManagedFields, metav1.ManagedFieldsEntry{
				Manager: write[0], Subresource: "status", Time: &metav1.Time{Time: time.Unix(int64(i), 0)},
				FieldsV1: metav1.NewFieldsV1(write[1]),
			})
		}
		if got := writerOf(&service); got != tc.want || !strings.Contains(removalAdvice(got), tc.advice) {
			t.Errorf("got %s with the advice %q, want %s with %q", got, removalAdvice(got), tc.want, tc.advice)
		}
	}
}
