package director

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

func TestFailedRequests(t *testing.T) {
	once := func(t *testing.T, r reconcile.Reconciler) func() error {
		return func() error { _, err := r.Reconcile(t.Context(), reconcile.Request{}); return err }
	}
	for name, scenario := range map[string]faulttest.Scenario{
		"report": func(t *testing.T, run *faulttest.Run) func() error {
			api := run.Wrap(newClient(t, makeNode("lb-1", nil)), &v1alpha1.DirectorList{})
			now := noon
			reconcileOnce := once(t, &Reporter{
				Client: api, Live: api, Node: "lb-1", Events: events.NewFakeRecorder(100), Now: func() time.Time { return now },
				Director: &fakeStatus{pool: "one", DirectorOutcome: conditions.DirectorOutcome{TotalGroups: 1}},
			})
			return func() error {
				now = now.Add(minReportInterval)
				return reconcileOnce()
			}
		},
		"leave the pool as its last director": func(t *testing.T, run *faulttest.Run) func() error {
			s := newSite(t)
			s.withdraw("lb-1", s)
			api := run.Wrap(s, &v1alpha1.DirectorList{}, &v1alpha1.VirtualServerList{})
			return once(t, &Reporter{Client: api, Live: api, Node: "lb-2", Director: &fakeStatus{}, Now: func() time.Time { return noon }})
		},
		"mark directors": func(t *testing.T, run *faulttest.Run) func() error {
			api := newClient(t, makeDirector("lb-1", "one", "Ready"), makeDirector("lb-2", "one", "Ready"),
				makeNode("lb-2", nil), makePod("lb-2", corev1.ConditionFalse))
			return once(t, &Alive{
				Client: run.Wrap(api, &v1alpha1.DirectorList{}), Node: "lb-1", Director: fakeElection(7), Now: func() time.Time { return noon },
			})
		},
	} {
		t.Run(name, func(t *testing.T) { faulttest.Sweep(t, scenario) })
	}
}
