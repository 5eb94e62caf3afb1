package virtualserver

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// storeStatus stands in for server-side apply, which the fake client lacks for a metadata response.
func storeStatus(ctx context.Context, c client.Client, _ string, o client.Object, patch client.Patch, _ ...client.SubResourcePatchOption) error {
	var vs v1alpha1.VirtualServer
	if err := c.Get(ctx, client.ObjectKeyFromObject(o), &vs); err != nil {
		return err
	}
	body, err := patch.Data(o)
	if err == nil {
		err = json.Unmarshal(body, &vs)
	}
	if err != nil {
		return err
	}
	return c.Update(ctx, &vs)
}

func TestFailedRequestsOfTheReporter(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		vs := snapshottest.Server("web", "192.168.11.200")
		api := newClient(t, snapshottest.Cluster(vs)...)
		shared := readShared(t, api, 0)
		planning := &fakeProgrammer{site: siteOfDefault()}
		if _, err := (&Planner{Director: planning, Shared: shared}).Reconcile(t.Context(), allKeys); err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		reporter := &Reporter{
			Client:   run.Wrap(interceptor.NewClient(api, interceptor.Funcs{SubResourcePatch: storeStatus}), &v1alpha1.VirtualServerList{}),
			Director: &activeDirector{term: 1, desired: planning.programs[netstate.Key{Addr: netip.MustParseAddr("192.168.11.200")}]},
			Shared:   shared, Events: events.NewFakeRecorder(100), Now: func() time.Time { return now },
		}
		return func() error {
			now = now.Add(time.Minute)
			for {
				result, err := reporter.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(vs)})
				if err != nil || result.RequeueAfter != yieldDelay {
					return err
				}
			}
		}
	})
}
