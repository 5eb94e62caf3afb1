package uninstall

import (
	"io"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

// A poll that hides an error could end the uninstallation while nodes still have VIPs.
func TestFailedRequests(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		api := cluster(t, daemonSet(), pool("one", ""), pool("two", ""), directorOn("lb-1"), makeNode("lb-1", nil),
			realServerNode("w-1", "192.0.2.1"), lease(setName.Namespace, "one-0", ""), jobCreatedAt(time.Now()))
		o := Options{
			Client: run.Wrap(api, &v1alpha1.DirectorPoolList{}, &coordinationv1.LeaseList{}), Progress: io.Discard,
			DaemonSet: setName, Agents: types.NamespacedName{Namespace: setName.Namespace, Name: "agents"}, Job: jobName,
		}
		return func() error {
			if _, err := o.poll(t.Context()); err != nil {
				return err
			}
			return o.removeLeases(t.Context(), nil)
		}
	})
}
