package agent

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestRemovedPoolLeavesNoVIPsOnPods(t *testing.T) {
	director := func() *v1alpha1.Director {
		return &v1alpha1.Director{
			Name: "lb-1", Spec: v1alpha1.DirectorSpec{NodeName: "lb-1", DirectorPoolName: "default"},
		}
	}
	f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "192.0.2.1"), director())
	f.reconcileAfter(0)
	marked := pool()
	var now v1alpha1.DirectorPool
	if err := f.api.Get(t.Context(), client.ObjectKeyFromObject(marked), &now); err != nil {
		t.Fatal(err)
	}
	marked.ResourceVersion = now.ResourceVersion
	marked.Annotations = map[string]string{v1alpha1.AnnotationRemoval: "set"}
	if err := f.api.Update(t.Context(), marked); err != nil {
		t.Fatal(err)
	}
	f.reconcileAfter(time.Minute)
	f.reconcileAfter(time.Minute)
	if got := f.agent.vips("uid-web"); len(got) != 1 {
		t.Errorf("desired VIPs = %v, want one while a director may still send", got)
	}
	// A dead director is not waited for, because its object may never be deleted.
	deadDirector := director()
	deadDirector.Name = "lb-2"
	deadDirector.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAlive, Status: metav1.ConditionFalse, Reason: "Dead", LastTransitionTime: metav1.Now()}}
	f.create(deadDirector)
	f.delete(director())
	f.reconcileAfter(time.Minute)
	f.reconcileAfter(time.Minute)
	if got := f.agent.vips("uid-web"); got != nil {
		t.Errorf("desired VIPs = %v, want none after the last director left", got)
	}
	// The mark stays when the operator is installed again.
	f.create(director())
	f.reconcileAfter(0)
	if got := f.agent.vips("uid-web"); len(got) != 1 {
		t.Errorf("desired VIPs = %v, want one after a new installation", got)
	}
}

// Helm deletes the marked pool while the agent still runs. A VIP that returned then would never be
// removed.
func TestDeletingMarkedPoolDuringReconcileRestoresNoVIP(t *testing.T) {
	for lists := range 12 {
		f := newFixture(t, pod("web", "web"), selectorServer("first", "web", "192.0.2.1"))
		marked := pool()
		marked.Annotations = map[string]string{v1alpha1.AnnotationRemoval: "set"}
		if err := f.api.Patch(t.Context(), marked, client.MergeFrom(pool())); err != nil {
			t.Fatal(err)
		}
		f.reconcileAfter(0)
		left := lists
		f.controller.Client = interceptor.NewClient(f.api, interceptor.Funcs{
			List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				left--
				if left == -1 {
					f.delete(marked)
				}
				return c.List(ctx, list, opts...)
			},
		})
		f.reconcileAfter(0)
		if left >= 0 {
			t.Fatalf("two reconciles made fewer than %d list calls", lists)
		}
		if got := f.agent.vips("uid-web"); got != nil {
			t.Errorf("pool deleted after %d list calls: desired VIPs = %v, want none", lists, got)
		}
	}
}

func TestStatusCountsNamespacesUntilRestored(t *testing.T) {
	f := newFixture(t)
	for _, step := range []struct {
		name       string
		namespaces int
		starting   bool
		want       *int32
	}{
		{"no pod is listed but one still has a VIP", 1, false, new(int32(1))},
		{"a new agent has not adopted the namespaces yet", 0, true, new(int32(1))},
		{"all namespaces are restored", 0, false, nil},
	} {
		f.agent.namespaces, f.agent.starting = step.namespaces, step.starting
		f.reconcileAfter(time.Minute)
		if diff := cmp.Diff(step.want, f.node().Status.Counts.NetworkNamespaces); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.name, diff)
		}
	}
}
