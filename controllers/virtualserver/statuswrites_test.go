package virtualserver

import (
	"context"
	"net/netip"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// workingDirector is an activeDirector whose plan and outcome a test can change.
type workingDirector struct {
	activeDirector
	address   conditions.Address
	unplanned bool
}

func (d *workingDirector) Address(netip.Addr) conditions.Address { return d.address }
func (d *workingDirector) Plan(netip.Addr) (plan.Desired, bool)  { return d.desired, !d.unplanned }

// A status that is written too early makes every edit look like an outage, and one that never comes hides a failure.
func TestWhenAStatusIsWritten(t *testing.T) {
	const never = time.Minute
	unprogrammed := func(d *workingDirector) { d.address.Programmed = false }
	for name, tc := range map[string]struct {
		pool   string
		first  bool
		change func(*workingDirector)
		want   time.Duration
	}{
		"a first status":              {first: true, change: func(*workingDirector) {}},
		"a first status that is late": {first: true, change: unprogrammed, want: firstStatusTimeout},
		"a programmed edit":           {change: func(*workingDirector) {}},
		"an edit in progress":         {change: unprogrammed, want: never},
		"a plan that has not arrived": {change: func(d *workingDirector) { d.unplanned = true }, want: never},
		"other ports":                 {change: func(d *workingDirector) { d.desired.State.Guard = nil }, want: never},
		"other addresses":             {change: func(d *workingDirector) { d.desired.State.Addresses = nil }, want: never},
		"other services":              {change: func(d *workingDirector) { d.desired.State.Services = nil }, want: never},
		"other servers":               {change: func(d *workingDirector) { d.desired.State.Destinations = nil }, want: never},
		"a failed edit": {change: func(d *workingDirector) {
			d.address = conditions.Address{Failure: conditions.Failure{Reason: v1alpha1.ReasonKernelError}}
		}},
		"a pool that does not exist": {pool: "missing", first: true, change: unprogrammed},
	} {
		vs := snapshottest.Server("web", webVIP)
		if tc.pool != "" {
			vs.Spec.DirectorPoolName = tc.pool
		}
		if !tc.first {
			vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionFalse}}
		}
		c, planning := newClient(t, snapshottest.Cluster(vs)...), &fakeProgrammer{site: siteOfDefault()}
		shared := readShared(t, c, 0)
		if _, err := (&Planner{Director: planning, Shared: shared}).Reconcile(t.Context(), allKeys); err != nil {
			t.Fatal(err)
		}
		desired := planning.programs[netstate.Key{Addr: netip.MustParseAddr(webVIP)}]
		director := &workingDirector{
			term: 1, desired: desired, address: conditions.Address{Programmed: true, State: desired.State, Director: "lb-1"},
		}
		tc.change(director)
		if got := timeUntilWrite(t, c, &Reporter{Director: director, Shared: shared}, vs, never); got != tc.want {
			t.Errorf("%s is written after %s, want %s", name, got, tc.want)
		}
	}
}

// Exactly one pool must report on a VirtualServer whose pool does not exist, or its owner would see no status.
func TestWhichPoolReportsOnAVirtualServer(t *testing.T) {
	for name, tc := range map[string]struct {
		existing   []string
		own, named string
		want       bool
	}{
		"its own pool":                      {existing: []string{"a", "b"}, own: "b", named: "b", want: true},
		"another pool":                      {existing: []string{"a", "b"}, own: "a", named: "b"},
		"the first pool, for a missing one": {existing: []string{"a", "b"}, own: "a", named: "missing", want: true},
		"a later pool, for a missing one":   {existing: []string{"a", "b"}, own: "b", named: "missing"},
		"the last pool has been deleted":    {own: "a", named: "missing", want: true},
		"a director without a pool":         {named: "missing"},
	} {
		var pools []client.Object
		for _, pool := range tc.existing {
			pools = append(pools, &v1alpha1.DirectorPool{Name: pool})
		}
		r := &Reporter{Shared: readShared(t, newClient(t, pools...), 0)}
		r.Shared.plans.setSite(Site{Pool: tc.own})
		if got := r.responsibleFor(&v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{DirectorPoolName: tc.named}}); got != tc.want {
			t.Errorf("%s: responsibleFor = %t, want %t", name, got, tc.want)
		}
	}
}

// timeUntilWrite reconciles whenever the Reporter requests it, and at least every second, until it writes or limit has passed.
func timeUntilWrite(t *testing.T, c client.WithWatch, r *Reporter, vs *v1alpha1.VirtualServer, limit time.Duration) (elapsed time.Duration) {
	t.Helper()
	start, written := time.Now(), false
	r.Events, r.Now = events.NewFakeRecorder(16), func() time.Time { return start.Add(elapsed) }
	r.Client = interceptor.NewClient(c, interceptor.Funcs{
		SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
			written = true
			return nil
		},
	})
	for elapsed < limit {
		result, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(vs)})
		switch {
		case err != nil:
			t.Fatal(err)
		case written:
			return elapsed.Round(time.Millisecond)
		case result.RequeueAfter == 0:
			return limit
		}
		elapsed += min(result.RequeueAfter, time.Second)
	}
	return limit
}

// The record would use memory for good, and delay the first status of a new VirtualServer with that name.
func TestDeletedVirtualServerIsForgotten(t *testing.T) {
	name := client.ObjectKeyFromObject(snapshottest.Server("web"))
	r := &Reporter{Director: &activeDirector{term: 1}, Shared: readShared(t, newClient(t, snapshottest.Cluster()...), 0), Now: time.Now}
	r.setState(name, writeState{written: time.Now()})
	if _, err := r.Reconcile(t.Context(), reconcile.Request{NamespacedName: name}); err != nil || len(r.states) > 0 {
		t.Errorf("Reconcile returns %v, and leaves the records %v", err, r.states)
	}
}
