package realserver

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

func TestAPoolThatWasRemovedHasNoVIPsOnPods(t *testing.T) {
	director := func() *v1alpha1.Director {
		return &v1alpha1.Director{
			ObjectMeta: metav1.ObjectMeta{Name: "lb-1"}, Spec: v1alpha1.DirectorSpec{NodeName: "lb-1", DirectorPoolName: "default"},
		}
	}
	s := newSetting(t, pod("web", "web"), selecting("first", "web", "192.0.2.1"), director())
	s.pass(0)
	marked := pool()
	var now v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(marked), &now); err != nil {
		t.Fatal(err)
	}
	marked.ResourceVersion = now.ResourceVersion
	marked.Annotations = map[string]string{v1alpha1.AnnotationRemoval: "set"}
	if err := s.api.Update(t.Context(), marked); err != nil {
		t.Fatal(err)
	}
	s.pass(time.Minute)
	s.pass(time.Minute)
	if got := s.agent.has("uid-web"); len(got) != 1 {
		t.Errorf("the pod is to have %v while a director may still send", got)
	}
	// One that died is not waited for: nobody may ever take it away.
	gone := director()
	gone.Name = "lb-2"
	gone.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAlive, Status: metav1.ConditionFalse, Reason: "Dead", LastTransitionTime: metav1.Now()}}
	s.create(gone)
	s.delete(director())
	s.pass(time.Minute)
	s.pass(time.Minute)
	if got := s.agent.has("uid-web"); got != nil {
		t.Errorf("the pod is to have %v after the last director left", got)
	}
	// The mark stays when the operator is installed again.
	s.create(director())
	s.pass(0)
	if got := s.agent.has("uid-web"); len(got) != 1 {
		t.Errorf("the pod is to have %v with a director of a new installation", got)
	}
}

// Helm deletes the marked pool while the agent still runs. Nobody would take off a VIP that came back then.
func TestAMarkedPoolThatGoesDuringAPassPutsNoVIPBack(t *testing.T) {
	for lists := range 12 {
		s := newSetting(t, pod("web", "web"), selecting("first", "web", "192.0.2.1"))
		marked := pool()
		marked.Annotations = map[string]string{v1alpha1.AnnotationRemoval: "set"}
		if err := s.api.Patch(t.Context(), marked, client.MergeFrom(pool())); err != nil {
			t.Fatal(err)
		}
		s.pass(0)
		left := lists
		s.made.Client = interceptor.NewClient(s.api, interceptor.Funcs{
			List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				if left--; left == -1 {
					s.delete(marked)
				}
				return c.List(ctx, list, opts...)
			},
		})
		s.pass(0)
		if left >= 0 {
			t.Fatalf("two passes read fewer than %d lists", lists)
		}
		if got := s.agent.has("uid-web"); got != nil {
			t.Errorf("the pool goes after %d lists: the pod is to have %v", lists, got)
		}
	}
}

func TestTheNodeCountsNamespacesUntilTheAgentHasPutThemBack(t *testing.T) {
	s := newSetting(t)
	for _, step := range []struct {
		name     string
		kept     int
		starting bool
		want     *int32
	}{
		{"no pod is listed, and a VIP is still on one", 1, false, new(int32(1))},
		{"the next agent has not looked yet", 0, true, new(int32(1))},
		{"all is put back", 0, false, nil},
	} {
		s.agent.kept, s.agent.starting = step.kept, step.starting
		s.pass(time.Minute)
		if diff := cmp.Diff(step.want, s.node().Status.Counts.NetworkNamespaces); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.name, diff)
		}
	}
}
