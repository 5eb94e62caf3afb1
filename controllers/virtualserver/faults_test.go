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

// reportWithFaults plans the VirtualServer web, and returns an operation that writes its status.
func reportWithFaults(t *testing.T, run *faulttest.Run, api client.WithWatch) func() error {
	shared := readShared(t, api, all)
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
			result, err := reporter.Reconcile(t.Context(), reconcile.Request{Namespace: "shop", Name: "web"})
			if err != nil || result.RequeueAfter != yieldDelay {
				return err
			}
		}
	}
}

func TestFailedRequestsOfTheReporter(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		return reportWithFaults(t, run, newClient(t, snapshottest.Cluster(snapshottest.Server("web", "192.168.11.200"))...))
	})
}

func TestFailedRequestsOfEgressRanges(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		vs := snapshottest.WithSelector("web", "web", "192.168.11.200")
		vs.Spec.Egress = &v1alpha1.Egress{}
		objects := snapshottest.Cluster(vs, snapshottest.Pod("web", "web", "web-3", "10.244.0.1"))
		for _, object := range objects {
			if pool, ok := object.(*v1alpha1.DirectorPool); ok {
				pool.Spec.Egress = &v1alpha1.PoolEgress{PodNetworks: []v1alpha1.AddressRange{"10.244.0.0/16"}}
				pool.Spec.Allow[0].Egress = v1alpha1.PermissionAllowed
			}
		}
		api := newClient(t, objects...)
		report := reportWithFaults(t, run, api)
		return func() error {
			if err := report(); err != nil {
				return err
			}
			// The rest of the status changes even if no range is allocated.
			err := api.Get(t.Context(), client.ObjectKeyFromObject(vs), vs)
			if vs.Status.Egress == nil || len(vs.Status.Egress.Ranges) != 1 {
				t.Errorf("status.egress is %+v, want one range", vs.Status.Egress)
			}
			return err
		}
	})
}
