package preflight

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestServiceOutsideTheRanges(t *testing.T) {
	for reason, want := range map[string]bool{v1alpha1.ReasonAddressOutsideRange: true, v1alpha1.ReasonAnnounced: false} {
		f := healthyInstallation()
		service := corev1.Service{Namespace: "shop", Name: "dns"}
		service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionTrue, Reason: reason}}
		f.Services.Value.Items = []corev1.Service{service}
		warned := false
		for _, r := range Evaluate(f, nil) {
			warned = warned || r.Status == Warning && strings.HasPrefix(r.Message, "Service shop/dns: no range offers")
		}
		if warned != want {
			t.Errorf("%s: got a warning: %t, want %t", reason, warned, want)
		}
	}
}
