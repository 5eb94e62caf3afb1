package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestRangeWithServiceSelector(t *testing.T) {
	s := newFixture(t)
	s.patch(&v1alpha1.DirectorPool{Name: "default"}, `{"spec": {"allow": [
		{"services": "Automatic", "addresses": ["198.51.100.0/24"], "serviceSelector": {"matchLabels": {"tier": "public"}}},
		{"services": "Automatic", "addresses": ["192.0.2.0/24"]}]}}`)
	s.create(web("plain"), web("public", func(s *corev1.Service) { s.Labels = map[string]string{"tier": "public"} }))
	s.settle("plain", "public")
	s.want("plain", "192.0.2.1")
	s.want("public", "198.51.100.1")

	s.patch(web("public"), `{"metadata": {"labels": null}}`)
	s.settle("public")
	s.want("public", "198.51.100.1")
	s.wantCondition("public", metav1.ConditionTrue, v1alpha1.ReasonAddressOutsideRange)
}
