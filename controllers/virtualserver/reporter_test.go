package virtualserver

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// activeDirector applies the plan of one VIP. It is active for all groups or, if groups is set, for
// those in active.
type activeDirector struct {
	desired plan.Desired
	term    int64
	groups  int
	active  []int32
	// stalls makes it lose its term during the next call of Address.
	stalls bool
}

func (i *activeDirector) Site() Site { return siteOfDefault() }
func (i *activeDirector) Group(vip netip.Addr) int32 {
	return int32(election.GroupOf(vip, max(i.groups, 1)))
}

func (i *activeDirector) Active(group int32) bool {
	return i.groups == 0 || slices.Contains(i.active, group)
}
func (i *activeDirector) Term(int32) (int64, time.Time) { return i.term, time.Time{} }
func (i *activeDirector) Plan(netip.Addr) (plan.Desired, bool) {
	return i.desired, true
}

func (i *activeDirector) Address(netip.Addr) conditions.Address {
	if i.stalls {
		i.term = 0
		return conditions.Address{Programmed: true, State: i.desired.State}
	}
	return conditions.Address{Programmed: true, State: i.desired.State, Director: "lb-1"}
}

func (i *activeDirector) Report(health.Probe) health.Report { return health.Report{} }

// The cache shows what this director wrote in an earlier term, and misses another director's later
// write.
func TestNewTermWritesDespiteStaleCache(t *testing.T) {
	vs := snapshottest.Server("web", "192.168.11.200")
	c := newClient(t, snapshottest.Cluster(vs)...)
	shared := readShared(t, c, 0)
	planning := &fakeProgrammer{site: siteOfDefault()}
	if _, err := (&Planner{Director: planning, Shared: shared}).Reconcile(t.Context(), allKeys); err != nil {
		t.Fatal(err)
	}
	director := &activeDirector{term: 1, desired: planning.programs[netstate.Key{Addr: netip.MustParseAddr("192.168.11.200")}]}

	writes := 0
	now := time.Now()
	reporter := &Reporter{
		Client: interceptor.NewClient(c, interceptor.Funcs{
			SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
				writes++
				return nil
			},
		}),
		Director: director, Shared: shared, Events: events.NewFakeRecorder(16), Now: func() time.Time { return now },
	}
	report := func() int {
		t.Helper()
		writes = 0
		now = now.Add(time.Minute)
		for again := true; again; {
			result, err := reporter.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(vs)})
			if err != nil {
				t.Fatal(err)
			}
			again = result.RequeueAfter == yieldDelay
		}
		return writes
	}
	if n := report(); n != 1 {
		t.Fatalf("%d initial writes, want one for the whole status", n)
	}
	outcome, known := reporter.outcome(vs)
	if !known {
		t.Fatal("the outcome is unknown")
	}
	vs.Status = conditions.VirtualServer(outcome)
	if err := c.Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	if n := report(); n != 0 {
		t.Errorf("%d writes although nothing changed, want none", n)
	}
	reporter.states = nil
	if n := report(); n != 0 {
		t.Errorf("%d writes after a restart that changed nothing, want none", n)
	}
	director.term = 2
	if report() == 0 {
		t.Error("a director that is active again wrote nothing")
	}
	if n := report(); n != 0 {
		t.Errorf("%d writes later in the term, want none", n)
	}
	director.stalls = true
	if n := report(); n != 0 {
		t.Errorf("%d writes by a director that stopped announcing meanwhile, want none", n)
	}
	director.stalls = false
	// During a handover it still announces, but the successor owns the status.
	director.term = 0
	vs.Status.Addresses[0].Director = "lb-2"
	if err := c.Update(t.Context(), vs); err != nil {
		t.Fatal(err)
	}
	if n := report(); n != 0 {
		t.Errorf("%d writes over the successor's status, want none", n)
	}
}

// The VirtualServer's addresses are in groups 3, 0 and 1 of four, in that order. Its status has a
// stale entry for group 7.
func TestOwnership(t *testing.T) {
	vs := snapshottest.Server("web", "192.168.11.200")
	vs.Spec.Addresses = []v1alpha1.IPAddress{"192.168.11.200", "192.168.11.201", "192.168.11.202"}
	vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.168.11.200", Group: 7}}
	for name, tc := range map[string]struct {
		active []int32
		want   ownership
	}{
		"active for the first":          {[]int32{3}, ownership{map[int32]int64{3: 5, 7: 0}, true}},
		"active for another":            {[]int32{0}, ownership{map[int32]int64{0: 5}, false}},
		"active for some and the first": {[]int32{1, 3}, ownership{map[int32]int64{1: 5, 3: 5, 7: 0}, true}},
		"active for none of them":       {[]int32{2}, ownership{}},
		"active for none":               {nil, ownership{}},
		"active for all but the first":  {[]int32{0, 1, 2}, ownership{map[int32]int64{0: 5, 1: 5}, false}},
	} {
		t.Run(name, func(t *testing.T) {
			shared := readShared(t, newClient(t, snapshottest.Cluster(vs)...), 0)
			shared.plans.setSite(siteOfDefault())
			r := &Reporter{Director: &activeDirector{term: 5, groups: 4, active: tc.active}, Shared: shared}
			got := r.ownershipOf(vs)
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(ownership{})); diff != "" {
				t.Errorf("ownership (-want +got):\n%s", diff)
			}
			desired := vs.Status
			desired.Addresses = []v1alpha1.AddressStatus{{Address: "192.168.11.201", Group: 0, Director: "lb-1"}}
			if _, writes := got.terms[0]; got.needsWrite(vs, desired) != (writes || got.primary) {
				t.Errorf("needsWrite = %t", got.needsWrite(vs, desired))
			}
		})
	}
}
