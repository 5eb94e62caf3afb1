package directornodes

import (
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

func TestFailedRequests(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		const own = "lvs-operator.io/director"
		// The label must move from b to a.
		api := fakeCluster(t, map[string]labelSet{"a": {"zone": "a"}, "b": {own: "true", "zone": "b"}}, "b")
		clock := now
		c := &Controller{
			Client: run.Wrap(api, &corev1.NodeList{}), Labels: labelSet{own: "true", "zone": "a"}, Count: 3, Namespace: "lvs",
			Events:   events.NewFakeRecorder(100),
			Networks: func() map[string][]netip.Prefix { return nil },
			Now:      func() time.Time { return clock },
		}
		return func() error {
			for range 4 {
				clock = clock.Add(time.Minute)
				if _, err := c.Reconcile(t.Context(), reconcile.Request{}); err != nil {
					return err
				}
			}
			return nil
		}
	})
}
