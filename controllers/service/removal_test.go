package service

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestUninstallationWithdrawsAddressReady(t *testing.T) {
	s := newFixture(t, "192.0.2.1")
	pool, director := &v1alpha1.DirectorPool{Name: "default"}, directorIn("lb-1", "default")
	s.create(web("web"), director)
	s.settle("web")
	s.patch(pool, `{"metadata":{"annotations":{"lvs-operator.io/removal":"uid"}}}`)
	s.settle("web")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)

	// Helm can delete the pool before the manager has stopped.
	for _, object := range []client.Object{director, pool} {
		if err := s.api.Delete(t.Context(), object); err != nil {
			t.Fatal(err)
		}
		s.settle("web")
		s.want("web", "192.0.2.1")
		s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
	}
	if woken := s.controller.directorsChanged(director, nil); len(woken) != 1 {
		t.Errorf("the last director's departure queues %v, want the Service", woken)
	}

	// A user's pool keeps its mark in the next installation.
	pool.ResourceVersion = ""
	s.create(pool, directorIn("lb-1", "default"))
	s.settle("web")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}
