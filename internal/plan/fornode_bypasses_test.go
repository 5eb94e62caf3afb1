package plan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestServiceHidesClientsOnlyWithARecordedPolicyCluster(t *testing.T) {
	for policy, want := range map[string]bool{"Cluster": true, "Local": false, "": false} {
		vs := &v1alpha1.VirtualServer{ObjectMeta: metav1.ObjectMeta{
			Labels: map[string]string{v1alpha1.LabelService: "web"}, Annotations: map[string]string{v1alpha1.AnnotationTrafficPolicy: policy},
		}}
		if got := mayHideClients(vs); got != want {
			t.Errorf("with the policy %q, got %t, want %t", policy, got, want)
		}
	}
}
