package agent

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

func TestFailedRequestsOfTheStatusWriter(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		api := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1alpha1.RealServerNode{}).
			WithObjects(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker", UID: "node"}}).Build()
		w := statusWriter{client: run.Wrap(api, &v1alpha1.RealServerNodeList{}), events: events.NewFakeRecorder(10), node: "worker"}
		return func() error { return w.write(t.Context(), nodeState{}) }
	})
}
