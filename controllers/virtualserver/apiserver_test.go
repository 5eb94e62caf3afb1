//go:build envtest

package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	directorcontroller "github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// apiServer is shared by all tests.
var apiServer *apiserver.Server

func TestMain(m *testing.M) { apiserver.Main(m, func(s *apiserver.Server) { apiServer = s }) }

func create(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, object := range objects {
		if err := apiServer.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := apiServer.Client.Delete(context.WithoutCancel(t.Context()), object); client.IgnoreNotFound(err) != nil {
				t.Error(err)
			}
		})
	}
}

// eventually waits until check returns nil.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	end := time.After(30 * time.Second)
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-end:
			t.Fatal(err)
		case <-ticker.C:
		}
	}
}

// fakeDirector applies every plan immediately.
type fakeDirector struct {
	mu     sync.Mutex
	node   string
	active bool
	plans  map[netip.Addr]plan.Desired
	synced int
	// changed is the Reporter's Changed channel.
	changed chan event.TypedGenericEvent[netstate.Key]
}

func (o *fakeDirector) Site() Site {
	site := siteOfDefault()
	site.Node = o.node
	return site
}

func (o *fakeDirector) Program(d plan.Desired) {
	o.mu.Lock()
	o.plans[d.Key.Addr] = d
	o.mu.Unlock()
	o.changed <- event.TypedGenericEvent[netstate.Key]{Object: d.Key}
}

func (o *fakeDirector) Remove(key netstate.Key) {
	o.mu.Lock()
	delete(o.plans, key.Addr)
	o.mu.Unlock()
	o.changed <- event.TypedGenericEvent[netstate.Key]{Object: key}
}

func (o *fakeDirector) Keys() []netstate.Key {
	o.mu.Lock()
	defer o.mu.Unlock()
	var all []netstate.Key
	for vip := range maps.Keys(o.plans) {
		all = append(all, netstate.Key{Addr: vip})
	}
	return all
}

func (o *fakeDirector) Synced(string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.synced++
}

func (o *fakeDirector) Group(netip.Addr) int32 { return 0 }

func (o *fakeDirector) Active(int32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.active
}

func (o *fakeDirector) Term(int32) (int64, time.Time) { return 1, time.Time{} }

func (o *fakeDirector) Plan(vip netip.Addr) (plan.Desired, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	d, programmed := o.plans[vip]
	return d, programmed
}

func (o *fakeDirector) Address(vip netip.Addr) conditions.Address {
	d, programmed := o.Plan(vip)
	if !programmed {
		return conditions.Address{}
	}
	return conditions.Address{Programmed: true, State: d.State, Director: o.node}
}

func (o *fakeDirector) Report(health.Probe) health.Report { return health.Report{} }

// setActive changes the director's role and notifies the Reporter.
func (o *fakeDirector) setActive(active bool) {
	o.mu.Lock()
	o.active = active
	o.mu.Unlock()
	o.changed <- event.TypedGenericEvent[netstate.Key]{}
}

func newFakeDirector(node string) *fakeDirector {
	return &fakeDirector{node: node, plans: map[netip.Addr]plan.Desired{}, changed: make(chan event.TypedGenericEvent[netstate.Key], 1024)}
}

// startDirector runs a Planner and a Reporter for a new fakeDirector.
func startDirector(t *testing.T, node string) (*fakeDirector, *events.FakeRecorder) {
	t.Helper()
	o, recorder := newFakeDirector(node), events.NewFakeRecorder(1024)
	runReporter(t, o, o, recorder)
	return o, recorder
}

func runReporter(t testing.TB, reported Observed, planned *fakeDirector, recorder events.EventRecorder) {
	t.Helper()
	mgr := newManager(t)
	shared, err := NewShared(mgr)
	if err != nil {
		t.Fatal(err)
	}
	sites := make(chan event.TypedGenericEvent[netstate.Key], 1)
	sites <- event.TypedGenericEvent[netstate.Key]{}
	for _, s := range []interface{ SetupWithManager(manager.Manager) error }{
		&Planner{Live: apiServer.Client, Director: planned, Shared: shared, SiteChanged: sites},
		&Reporter{Client: mgr.GetClient(), Director: reported, Changed: planned.changed, Shared: shared, Events: recorder, Now: time.Now},
	} {
		if err := s.SetupWithManager(mgr); err != nil {
			t.Fatal(err)
		}
	}
	startManager(t, mgr)
}

// newManager returns a manager that is not started. Its controllers may reuse names.
func newManager(t testing.TB) manager.Manager {
	t.Helper()
	skip := true
	mgr, err := manager.New(apiServer.Config, manager.Options{
		Scheme: apiServer.Scheme, Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &skip},
	})
	if err != nil {
		t.Fatal(err)
	}
	return mgr
}

// startManager runs a manager until the test ends.
func startManager(t testing.TB, mgr manager.Manager) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		end()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// drainEvents returns the recorded events that contain text, and discards the others.
func drainEvents(recorder *events.FakeRecorder, text string) (found []string) {
	for {
		select {
		case e := <-recorder.Events:
			if strings.Contains(e, text) {
				found = append(found, e)
			}
		default:
			return found
		}
	}
}

// hasStatus returns a check that the VirtualServer has the conditions, such as "True Ready", and is
// announced by the director. An empty director means none.
func hasStatus(name, director string, want ...string) func() error {
	return func() error {
		var vs v1alpha1.VirtualServer
		if err := apiServer.Client.Get(context.Background(), client.ObjectKey{Namespace: "shop", Name: name}, &vs); err != nil {
			return err
		}
		var got []string
		for _, kind := range []string{"Accepted", "Programmed", "Ready"} {
			if c := meta.FindStatusCondition(vs.Status.Conditions, kind); c != nil && c.ObservedGeneration == vs.Generation {
				got = append(got, string(c.Status)+" "+c.Reason)
			}
		}
		announced := ""
		for _, address := range vs.Status.Addresses {
			announced += address.Director
		}
		if !slices.Equal(got, want) || announced != director {
			return fmt.Errorf("%s is %v, announced by %q; want %v, %q", name, got, announced, want, director)
		}
		return nil
	}
}

// statusManagers returns the field managers of the status, sorted.
func statusManagers(t *testing.T, name string) []string {
	t.Helper()
	var vs v1alpha1.VirtualServer
	if err := apiServer.Client.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: name}, &vs); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, fields := range vs.ManagedFields {
		if fields.Subresource == "status" {
			all = append(all, fields.Manager)
		}
	}
	return slices.Sorted(slices.Values(all))
}

// writeSharedStatus writes a status with two field managers. One of them
// owns an address that is no longer in the spec.
func writeSharedStatus(t *testing.T, vs *v1alpha1.VirtualServer) {
	t.Helper()
	status := v1alpha1.VirtualServerStatus{
		Addresses:  []v1alpha1.AddressStatus{{Address: string(vs.Spec.Addresses[0]), Director: "lb-1"}, {Address: "192.168.11.209", Director: "lb-1"}},
		Conditions: []metav1.Condition{{Type: "Ready", Status: "True", Reason: "Ready", LastTransitionTime: metav1.Now()}},
	}
	report, err := conditions.ReporterApply(vs, status)
	addresses, addressesErr := conditions.AddressesApply(vs, 0, status)
	if err := errors.Join(err, addressesErr); err != nil {
		t.Fatal(err)
	}
	for manager, object := range map[string]*unstructured.Unstructured{
		conditions.ReporterManager: report, conditions.AddressesManager("default", 0): addresses,
	} {
		if err := apiServer.Client.Status().Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object),
			client.FieldOwner(manager), client.ForceOwnership); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStatusAcrossHandover(t *testing.T) {
	create(t, snapshottest.Cluster()[:2]...)
	web := snapshottest.Server("web", "192.168.11.200")
	web.UID = ""
	create(t, web)
	first, firstEvents := startDirector(t, "lb-1")
	second, secondEvents := startDirector(t, "lb-2")
	first.setActive(true)
	good := []string{"True Accepted", "True Programmed", "True Ready"}
	eventually(t, hasStatus("web", "lb-1", good...))
	if got := statusManagers(t, "web"); !slices.Equal(got, []string{"lvs-director/reporter"}) {
		t.Errorf("the status is written by %v", got)
	}

	// An edit is reported for its own generation.
	if err := apiServer.Client.Get(t.Context(), client.ObjectKeyFromObject(web), web); err != nil {
		t.Fatal(err)
	}
	web.Spec.Scheduler = "rr"
	if err := apiServer.Client.Update(t.Context(), web); err != nil {
		t.Fatal(err)
	}
	eventually(t, hasStatus("web", "lb-1", good...))
	if found := drainEvents(firstEvents, "Programmed"); len(found) > 1 {
		t.Errorf("an edit caused events: %v", found)
	}

	// The successor takes over the entries, and leaves no stale field managers.
	first.setActive(false)
	second.setActive(true)
	eventually(t, hasStatus("web", "lb-2", good...))
	if got := statusManagers(t, "web"); !slices.Equal(got, []string{"lvs-director/reporter"}) {
		t.Errorf("the status is written by %v", got)
	}
	// The event follows the status write.
	var found []string
	eventually(t, func() error {
		found = append(found, drainEvents(secondEvents, conditions.EventDirectorChanged)...)
		if len(found) == 0 {
			return errors.New("no event reports the new director")
		}
		return nil
	})
	if len(found) != 1 || !strings.Contains(found[0], "from lb-1 to lb-2") {
		t.Errorf("events = %q", found)
	}

	// Of two VirtualServers with the same VIP and port, the older is accepted and the other reports
	// why it is not.
	younger := snapshottest.Server("younger", "192.168.11.200")
	younger.UID = ""
	// Creation timestamps have a resolution of one second.
	time.Sleep(time.Until(web.CreationTimestamp.Add(1100 * time.Millisecond)))
	create(t, younger)
	eventually(t, hasStatus("younger", "", "False Conflict", "False NotAccepted", "False NotAccepted"))
	if err := apiServer.Client.Get(t.Context(), client.ObjectKeyFromObject(younger), younger); err != nil {
		t.Fatal(err)
	}
	if c := meta.FindStatusCondition(younger.Status.Conditions, "Accepted"); !strings.Contains(c.Message, "shop/web") {
		t.Errorf("message = %q", c.Message)
	}
	eventually(t, hasStatus("web", "lb-2", good...))
	if err := apiServer.Client.Delete(t.Context(), web); err != nil {
		t.Fatal(err)
	}
	eventually(t, hasStatus("younger", "lb-2", good...))
	if err := apiServer.Client.Delete(t.Context(), younger); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		if programmed := append(first.Keys(), second.Keys()...); len(programmed) > 0 {
			return fmt.Errorf("still programmed: %v", programmed)
		}
		return nil
	})
	if first.synced == 0 || second.synced == 0 {
		t.Error("a planner has not synced")
	}

	old := snapshottest.Server("old", "192.168.11.200")
	old.UID = ""
	create(t, old)
	writeSharedStatus(t, old)
	eventually(t, hasStatus("old", "lb-2", good...))
	eventually(t, func() error {
		if got := statusManagers(t, "old"); !slices.Equal(got, []string{"lvs-director/reporter"}) {
			return fmt.Errorf("the shared status is written by %v", got)
		}
		return nil
	})
}

func TestDirectorObject(t *testing.T) {
	create(t, &corev1.Node{Name: "lb-9"})
	stub := &stubDirector{pool: "default"}
	recorder := events.NewFakeRecorder(100)
	now := time.Date(2026, 1, 2, 12, 0, 0, 999, time.UTC)
	reporter := &directorcontroller.Reporter{
		Client: apiServer.Client, Live: apiServer.Client, Node: "lb-9", Director: stub, Events: recorder, Now: func() time.Time { return now },
	}
	reconcileOnce := func() *v1alpha1.Director {
		t.Helper()
		now = now.Add(2 * time.Second)
		if _, err := reporter.Reconcile(t.Context(), reconcile.Request{}); err != nil {
			t.Fatal(err)
		}
		var director v1alpha1.Director
		err := apiServer.Client.Get(t.Context(), client.ObjectKey{Name: "lb-9"}, &director)
		if client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
		return &director
	}
	if d := reconcileOnce(); d.Name != "" {
		t.Error("created before the pool is known")
	}
	stub.decided = true
	d := reconcileOnce()
	if len(d.OwnerReferences) != 1 || d.OwnerReferences[0].Kind != "Node" || d.OwnerReferences[0].Name != "lb-9" || d.Spec.DirectorPoolName != "default" {
		t.Errorf("director = %+v", d)
	}
	stub.outcome = conditions.DirectorOutcome{
		Address: netip.MustParseAddr("192.168.11.19"), Interface: "eth0", MAC: "02:00:00:00:00:19", KernelVersion: "7.1",
		Schedulers: []string{"wrr", "rr"}, TotalGroups: 1, Programmed: true, IPVS: conditions.IPVSAvailable, API: conditions.APIReachable,
		Groups: []v1alpha1.GroupStatus{{Epoch: 3, Since: metav1.NewTime(now)}},
		LastTransition: &v1alpha1.DirectorTransition{
			Reason: "Active: Vacant", Time: metav1.NewTime(now), Gap: &metav1.Duration{Duration: 1234 * time.Millisecond},
		},
		Lacking: conditions.Failure{Reason: v1alpha1.ReasonSchedulerUnavailable, Message: `the kernel has no scheduler "mh"`},
	}
	d = reconcileOnce()
	if !meta.IsStatusConditionTrue(d.Status.Conditions, "Ready") || !meta.IsStatusConditionFalse(d.Status.Conditions, "IPVSAvailable") {
		t.Errorf("conditions = %+v", d.Status.Conditions)
	}
	if found := drainEvents(recorder, "SchedulerUnavailable"); len(found) != 1 {
		t.Errorf("events = %q", found)
	}
	// An unchanged status is not written again.
	for range 3 {
		if again := reconcileOnce(); again.ResourceVersion != d.ResourceVersion {
			t.Errorf("written again: %+v", again.Status)
			d = again
		}
	}
	if found := drainEvents(recorder, ""); len(found) > 0 {
		t.Errorf("repeated events: %q", found)
	}

	// A deleted Director is recreated, and so is one whose pool changes.
	if err := apiServer.Client.Delete(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	if again := reconcileOnce(); again.UID == d.UID || again.Status.MAC != d.Status.MAC {
		t.Errorf("recreated: %+v", again)
	}
	stub.pool = "another"
	reconcileOnce()
	d = reconcileOnce()
	if d.Spec.DirectorPoolName != "another" {
		t.Errorf("in another pool: %+v", d)
	}
	// The Director is deleted when the node has no pool, but stays while that is unknown.
	stub.pool, stub.decided = "", false
	d = reconcileOnce()
	if d.Name == "" {
		t.Error("deleted while the pool is unknown")
	}
	stub.decided = true
	d = reconcileOnce()
	if d.Name != "" {
		t.Errorf("not deleted: %+v", d)
	}
}

// stubDirector returns fixed values.
type stubDirector struct {
	pool    string
	decided bool
	outcome conditions.DirectorOutcome
}

func (r *stubDirector) PoolName() string                     { return r.pool }
func (r *stubDirector) NeedsCleanup() bool                   { return false }
func (r *stubDirector) MembershipKnown() bool                { return r.decided }
func (*stubDirector) KeepAddresses(*v1alpha1.DirectorStatus) {}
func (r *stubDirector) Outcome() conditions.DirectorOutcome  { return r.outcome }
