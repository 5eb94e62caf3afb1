package virtualserver

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	pods            = snapshot.Pods
	endpointSlices  = snapshot.EndpointSlices
	realServerNodes = snapshot.RealServerNodes
	all             = pods | endpointSlices | realServerNodes
)

func newClient(t testing.TB, objects ...client.Object) client.WithWatch {
	return snapshottest.Client(t, indexes, objects...)
}

func indexes(index func(client.Object, map[string]client.IndexerFunc)) {
	for _, kind := range []snapshot.Kinds{pods, endpointSlices, realServerNodes} {
		index(snapshot.Indexes(kind))
	}
}

// readShared returns the state read from c, in which the given kinds of workloads have synced.
func readShared(t testing.TB, c client.Reader, has snapshot.Kinds) *Shared {
	t.Helper()
	cluster, err := snapshot.Read(t.Context(), c, has)
	if err != nil {
		t.Fatal(err)
	}
	return &Shared{cluster: cluster}
}

// A key whose workloads have not synced is neither planned nor removed. Other keys are planned.
func TestPlannerWaitsForWorkloads(t *testing.T) {
	c := newClient(t, snapshottest.Cluster(
		snapshottest.WithSelector("web", "web", "192.168.11.200"), snapshottest.WithService("mail", "mail", "192.168.11.201"), snapshottest.Server("static", "192.168.11.202"),
	)...)
	for name, tc := range map[string]struct {
		has                         snapshot.Kinds
		wantPlanned                 []netstate.Key
		wantWatched, wantSyncedCall int
	}{
		"nothing synced":          {0, keys("192.168.11.202"), 3, 0},
		"EndpointSlices missing":  {pods | realServerNodes, keys("192.168.11.200", "192.168.11.202"), 1, 0},
		"RealServerNodes missing": {pods | endpointSlices, keys("192.168.11.202"), 1, 0},
		"everything synced":       {all, keys("192.168.11.200", "192.168.11.201", "192.168.11.202"), 0, 1},
		"only pods synced":        {pods, keys("192.168.11.202"), 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			p := &fakeProgrammer{site: siteOfDefault(), adopted: keys("192.168.11.200", "192.168.11.201")}
			watched := 0
			planner := &Planner{
				Live: c, Director: p, Shared: readShared(t, c, tc.has),
				watch: func(source.TypedSource[netstate.Key]) error { watched++; return nil },
			}
			for range 2 { // The second run must start no further watches.
				if _, err := planner.Reconcile(t.Context(), allKeys); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(tc.wantPlanned, p.programmed(), addresses); diff != "" {
				t.Errorf("planned (-want +got):\n%s", diff)
			}
			if len(p.removed) > 0 {
				t.Errorf("removed %v", p.removed)
			}
			if unrequested := planner.Shared.cluster.Workloads.Request(all); len(unrequested) > 0 || watched != tc.wantWatched || len(p.synced) != 2*tc.wantSyncedCall {
				t.Errorf("not requested %b, watches %d, synced %v", unrequested, watched, p.synced)
			}
			// Confirm also keeps the keys that cannot be planned yet.
			desired, err := planner.Confirm(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(keys("192.168.11.200", "192.168.11.201", "192.168.11.202"), sortedKeys(desired), addresses); diff != "" {
				t.Errorf("confirmed (-want +got):\n%s", diff)
			}
		})
	}
}

// Even a VIP that will be rejected stays until all inputs of its plan have synced.
func TestNothingIsRemovedBeforeWorkloadsSync(t *testing.T) {
	c := newClient(t, snapshottest.Cluster(snapshottest.WithSelector("gateway", "web", "192.168.11.1"))...)
	for has, want := range map[snapshot.Kinds][]netstate.Key{0: keys("192.168.11.1"), all: nil} {
		p := &fakeProgrammer{site: siteOfDefault()}
		planner := &Planner{
			Live: c, Director: p, Shared: readShared(t, c, has),
			watch: func(source.TypedSource[netstate.Key]) error { return nil },
		}
		if _, err := planner.Reconcile(t.Context(), keys("192.168.11.1")[0]); err != nil {
			t.Fatal(err)
		}
		desired, err := planner.Confirm(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := sortedKeys(desired); !slices.Equal(got, want) || (len(p.removed) == 0) != (has == 0) {
			t.Errorf("with %b: confirmed %v, want %v; removed %v", has, got, want, p.removed)
		}
	}
}

func TestUnneededWorkloadsAreNotWatched(t *testing.T) {
	other := snapshottest.WithSelector("other", "web", "192.168.11.201")
	other.Spec.DirectorPoolName = "another"
	c := newClient(t, snapshottest.Cluster(snapshottest.Server("static", "192.168.11.200"), other)...)
	p := &fakeProgrammer{site: siteOfDefault()}
	planner := &Planner{Live: c, Director: p, Shared: readShared(t, c, 0)}
	if _, err := planner.Reconcile(t.Context(), allKeys); err != nil {
		t.Fatal(err)
	}
	if unrequested := planner.Shared.cluster.Workloads.Request(all); len(unrequested) != 3 || len(p.synced) != 1 {
		t.Errorf("not requested %b, synced %v", unrequested, p.synced)
	}
}
