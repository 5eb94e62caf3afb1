package director

import (
	"bytes"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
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
				Director: &fakeStatus{pool: "one", TotalGroups: 1},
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
			// The fake client replaces all conditions, so these Directors have none that could affect their state.
			api := newClient(t, makeDirector("lb-1", "one"), makeDirector("lb-2", "one"), makeNode("lb-2", nil), makePod("lb-2", corev1.ConditionFalse))
			return once(t, &Alive{
				Client: run.Wrap(api, &v1alpha1.DirectorList{}), Node: "lb-1", Director: fakeElection(7), Now: func() time.Time { return noon },
			})
		},
	} {
		t.Run(name, func(t *testing.T) { faulttest.Sweep(t, scenario) })
	}
}

func TestFailedRequestsOfGossipKeys(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		// The key is random, so Sweep compares only the Secret's metadata.
		secrets := &metav1.PartialObjectMetadataList{APIVersion: "v1", Kind: "SecretList"}
		api, director := newClient(t), &keyRecorder{}
		keys := GossipKeys{Client: run.Wrap(api, secrets), Namespace: "lvs", Director: director}
		return func() error {
			for range 2 { // The new Secret causes the second reconcile.
				if _, err := keys.Reconcile(t.Context(), reconcile.Request{}); err != nil {
					return err
				}
			}
			var secret corev1.Secret
			err := api.Get(t.Context(), types.NamespacedName{Namespace: "lvs", Name: KeysSecret}, &secret)
			if len(director.keys) != 1 || !bytes.Equal(keylist.Format(director.keys), secret.Data[KeysEntry]) {
				t.Errorf("the director has %d keys, want the one in the Secret", len(director.keys))
			}
			return err
		}
	})
}
