package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// The manager sees the deletion and the creation in one reconcile.
func TestServiceRecreatedAfterItsRangeWasReplaced(t *testing.T) {
	for name, tc := range map[string]struct {
		annotations []string
		want        string
	}{
		"from its manifest": {nil, "192.0.2.110"},
		"from a backup":     {[]string{v1alpha1.AnnotationAssignedAddresses, "192.0.2.100"}, "192.0.2.100"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, "192.0.2.100")
			s.create(web("web"))
			s.settle("web")
			s.patch(&v1alpha1.DirectorPool{Name: "default"},
				`{"spec":{"allow":[{"name":"office","services":"Automatic","addresses":["192.0.2.110-192.0.2.113"]}]}}`)
			s.settle("web")
			s.want("web", "192.0.2.100")

			if err := s.api.Delete(t.Context(), web("web")); err != nil {
				t.Fatal(err)
			}
			s.create(web("web", annotated(tc.annotations...), func(service *corev1.Service) { service.UID = "second" }))
			s.settle("web")
			s.want("web", tc.want)
		})
	}
}
