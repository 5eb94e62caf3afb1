package uninstall

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestTheControlPlaneVIPPreventsUninstalling(t *testing.T) {
	for name, tc := range map[string]struct {
		accepted            metav1.ConditionStatus
		override, wantMarks string
		want                error
	}{
		"in use":     {metav1.ConditionTrue, "", "one=", ErrControlPlane},
		"overridden": {metav1.ConditionTrue, "true", "one=set", nil},
		"a tenant's": {metav1.ConditionFalse, "", "one=set", nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			granting := pool("one", "")
			granting.Spec.Allow = []v1alpha1.AllowRule{{Nodes: &v1alpha1.NodeGrant{}}}
			vs := spectest.NewServer("lvs", "control-plane", 0).Object()
			vs.Annotations = map[string]string{v1alpha1.AnnotationAllowUninstall: tc.override}
			vs.Spec.NodeSelector = &metav1.LabelSelector{}
			vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckAPIServer}}
			vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: tc.accepted}}
			api := cluster(t, daemonSet(), granting, &vs)
			err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: time.Minute, Progress: io.Discard})
			if !errors.Is(err, tc.want) || marks(t, api) != tc.wantMarks {
				t.Errorf("%s: got %v and the marks %s", name, err, marks(t, api))
			}
		})
	}
}
