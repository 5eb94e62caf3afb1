package selftest

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// The balancing annotation keeps a Service with the directors.
func TestServiceTakesThePathOfOtherServices(t *testing.T) {
	for method, want := range map[v1alpha1.ForwardingMethod]bool{"": true, v1alpha1.ForwardingMethodClusterProxy: false} {
		service := Test{Pod: &corev1.Pod{}, DefaultMethod: method}.service(0)
		if _, got := service.Annotations[v1alpha1.AnnotationBalancing]; got != want {
			t.Errorf("with the default method %q, the Service has the annotations %v", method, service.Annotations)
		}
	}
}
