package agent

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/internal/removal"
)

func TestDeletedPoolHasTheDirectorsGracePeriod(t *testing.T) {
	f, h := routedFixture(t, pod("web", "web"))
	f.reconcileAfter(0)
	f.delete(pool())
	for second := range int(removal.PoolGracePeriod.Seconds()) {
		if f.reconcileAfter(time.Second); h.pods() != 1 {
			t.Fatalf("the pod was removed after %d s", second)
		}
	}
	for range 15 {
		f.reconcileAfter(time.Second)
	}
	if h.pods() != 0 {
		t.Error("the pod outlasts the grace period")
	}
}

func TestDelayedRemovalKeepsOnlyRunningPods(t *testing.T) {
	first, second := pod("first", "web"), pod("second", "web")
	second.Status.PodIPs = []corev1.PodIP{{IP: "10.1.0.2"}}
	f, h := routedFixture(t, first, second)
	f.reconcileAfter(0)
	f.delete(selectorServer("web", "web"))
	f.reconcileAfter(0)
	if f.reconcileAfter(removal.BatchWindow); h.pods() != 2 {
		t.Fatalf("%d backends during the delay, want 2", h.pods())
	}
	f.delete(second)
	if f.reconcileAfter(0); h.pods() != 1 {
		t.Errorf("%d backends after a deletion, want 1", h.pods())
	}
}

func TestPodThatLeavesItsServiceIsNoMassRemoval(t *testing.T) {
	web := pod("web", "web")
	f, h := routedFixture(t, web)
	f.reconcileAfter(0)
	if err := f.api.Patch(t.Context(), web, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":null}}`))); err != nil {
		t.Fatal(err)
	}
	f.reconcileAfter(0)
	if f.reconcileAfter(removal.BatchWindow); h.pods() != 0 || len(h.last.Vacated) > 0 {
		t.Errorf("%d backends and the vacated addresses %v, want neither", h.pods(), h.last.Vacated)
	}
}

func TestAddressIsVacatedUntilItsServiceUsesItAgain(t *testing.T) {
	web := pod("web", "web")
	f, h := routedFixture(t, web)
	f.reconcileAfter(0)
	f.delete(web)
	stranger := pod("stranger", "other")
	f.create(stranger)
	if f.reconcileAfter(0); len(h.last.Vacated) != 1 {
		t.Errorf("with a stranger at the address, the vacated ones are %v", h.last.Vacated)
	}
	f.delete(stranger)
	f.create(pod("next", "web"))
	if f.reconcileAfter(0); len(h.last.Vacated) != 0 {
		t.Errorf("with a successor at the address, the vacated ones are %v", h.last.Vacated)
	}
}
