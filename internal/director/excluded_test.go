package director

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	controller "github.com/lvs-operator/lvs-operator/controllers/director"
)

// excludeNodes runs each director's peers controller on a cluster in which exactly the given
// nodes have the label that excludes them from load balancers.
func excludeNodes(ctx context.Context, t *testing.T, directors map[string]*process, excluded ...string) {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{corev1.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	cluster := fake.NewClientBuilder().WithScheme(scheme).WithObjects(&v1alpha1.DirectorPool{ObjectMeta: metav1.ObjectMeta{Name: pool().Name}})
	for name := range directors {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		if slices.Contains(excluded, name) {
			node.Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
		}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{controller.ComponentLabel: controller.ComponentDirector}}}
		pod.Spec.NodeName, pod.Status.Conditions = name, []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		director := &v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: name}}
		director.Spec.DirectorPoolName = pool().Name
		director.Status.Conditions = []metav1.Condition{
			{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}, {Type: v1alpha1.ConditionCandidate, Status: metav1.ConditionTrue},
		}
		cluster.WithObjects(node, pod, director)
	}
	reader := cluster.Build()
	for name, p := range directors {
		if _, err := (&controller.Peers{Reader: reader, Node: name, Director: p}).Reconcile(ctx, reconcile.Request{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestExclusionLabelMovesVIPsToUnlabeledNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first, second := active(t, l, t.TempDir()), start(t, "lb-2", newNode(12), l, t.TempDir())
		second.Join(pool())
		second.plan(vip1)
		directors := map[string]*process{"lb-1": first, "lb-2": second}
		for _, step := range []struct {
			excluded []string
			holder   string
		}{
			{nil, "lb-1"},
			{[]string{"lb-1", "lb-2"}, "lb-1"},
			{[]string{"lb-1"}, "lb-2"},
			{nil, "lb-2"},
			{[]string{"lb-2"}, "lb-1"},
		} {
			excludeNodes(t.Context(), t, directors, step.excluded...)
			advance(15 * time.Second)
			if l.holder() != step.holder || !directors[step.holder].Announces(vip1.Addr) {
				t.Fatalf("with the label on %v the holder is %q, want %s to announce", step.excluded, l.holder(), step.holder)
			}
		}
		first.stop()
		advance(time.Second)
		if !second.Announces(vip1.Addr) {
			t.Error("the labeled director did not take over from the stopped one")
		}
	})
}
