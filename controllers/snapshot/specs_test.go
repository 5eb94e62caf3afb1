package snapshot

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestRepeatedGenerationWithAnotherSpecIsAChange(t *testing.T) {
	var before, restored, annotated v1alpha1.DirectorPool
	restored.Spec.Allow = []v1alpha1.AllowRule{{Name: "services"}}
	annotated.Annotations = map[string]string{"note": ""}
	for after, want := range map[*v1alpha1.DirectorPool]bool{&restored: true, &annotated: false} {
		if got := SpecChanged().Update(event.UpdateEvent{ObjectOld: &before, ObjectNew: after}); got != want {
			t.Errorf("an update to %+v passes: %t, want %t", after, got, want)
		}
	}
}
