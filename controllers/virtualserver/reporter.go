package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Observed is the part of the director that the Reporter reads.
type Observed interface {
	Site() Site
	// Group returns the election group of a VIP.
	Group(netip.Addr) int32
	// Active reports whether this director is active for a group.
	Active(group int32) bool
	// Term returns the epoch in which this director holds a group's Lease, and when it began. The
	// epoch is 0 unless the director is known to hold the Lease.
	Term(group int32) (epoch int64, since time.Time)
	// Address returns the state of a VIP on this director. It leaves the field Desired empty.
	Address(netip.Addr) conditions.Address
	// Plan returns the plan that the director is applying for a VIP, if any.
	Plan(netip.Addr) (plan.Desired, bool)
	// Report returns the latest result of a health check.
	Report(health.Probe) health.Report
}

// Reporter writes the status of VirtualServers from the Planner's plans. It writes the addresses of
// the groups for which the director is active, and the rest of the status if the first address is
// in such a group.
type Reporter struct {
	// Client writes statuses. SetupWithManager replaces it with a client that has no rate limit.
	Client   client.Client
	Director Observed
	// Busy reports whether more urgent work needs the CPU or the API server. It may be nil.
	Busy func() bool
	// Changed delivers the key of each VIP whose outcome changed, and the zero Key when a group
	// moved.
	Changed <-chan event.TypedGenericEvent[netstate.Key]
	// Shared must be the same value as the Planner's.
	Shared *Shared
	Events events.EventRecorder
	Now    func() time.Time

	// eventLimiter is nil if events are unlimited.
	eventLimiter flowcontrol.RateLimiter

	// decideMu serializes the computation of statuses. Requests may be in flight concurrently, but
	// that many computing goroutines would starve the election of threads.
	decideMu sync.Mutex

	mu     sync.Mutex
	states map[types.NamespacedName]writeState
}

// SetupWithManager registers the controller.
func (r *Reporter) SetupWithManager(mgr manager.Manager) error {
	if r.Shared == nil {
		return errors.New("the reporter has no shared state")
	}
	// A takeover changes the status of every VirtualServer, and thousands of writes would queue behind the shared rate
	// limit. maxConcurrentWrites bounds these requests instead.
	unlimited := rest.CopyConfig(mgr.GetConfig())
	unlimited.QPS, unlimited.RateLimiter = -1, nil
	var err error
	r.Client, err = client.New(unlimited, client.Options{HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper()})
	if err != nil {
		return fmt.Errorf("creating the client that writes statuses: %w", err)
	}
	r.eventLimiter = flowcontrol.NewTokenBucketRateLimiter(eventsPerSecond, eventBurst)
	return builder.ControllerManagedBy(mgr).
		Named("status").
		WithOptions(controller.Options{MaxConcurrentReconciles: maxConcurrentWrites}).
		WatchesRawSource(snapshot.VirtualServers(r.Shared.cluster, &handler.TypedEnqueueRequestForObject[*v1alpha1.VirtualServer]{})).
		WatchesRawSource(source.TypedFunc[reconcile.Request](func(_ context.Context, queue requestQueue) error {
			r.Shared.plans.setReporterQueue(func(names []types.NamespacedName) { enqueue(queue, names, 0) })
			return nil
		})).
		WatchesRawSource(source.TypedChannel(r.Changed, handler.TypedFuncs[netstate.Key, reconcile.Request]{
			GenericFunc: func(_ context.Context, e event.TypedGenericEvent[netstate.Key], queue requestQueue) {
				enqueue(queue, r.serversOf(e.Object), r.quietTime(e.Object))
			},
		})).
		Complete(r)
}

type requestQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

func enqueue(queue requestQueue, names []types.NamespacedName, after time.Duration) {
	for _, name := range names {
		queue.AddAfter(reconcile.Request{NamespacedName: name}, after)
	}
}

// allServers is one queue item for all VirtualServers. Queuing thousands of items at once would
// delay the announcements of a takeover.
var allServers = types.NamespacedName{}

// serversOf returns the VirtualServers that list a VIP, or allServers for the zero Key.
func (r *Reporter) serversOf(key netstate.Key) []types.NamespacedName {
	if key == (netstate.Key{}) {
		return []types.NamespacedName{allServers}
	}
	return r.Shared.cluster.Servers.WithVIP(r.Shared.plans.currentSite().Pool, key)
}

// Reconcile writes this director's part of the status of one VirtualServer, if a write is due.
func (r *Reporter) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if request.NamespacedName == allServers {
		r.Shared.plans.queueStatuses(r.Shared.cluster.Servers.Names(nil))
		return reconcile.Result{}, nil
	}
	if err := r.writeRanges(ctx, request.NamespacedName); err != nil {
		return reconcile.Result{}, err
	}
	due, later, err := r.decide(ctx, request.NamespacedName)
	if due == nil {
		return later, err
	}
	if err := r.write(ctx, due.vs, due.owned, due.desired); err != nil {
		return reconcile.Result{}, err
	}
	r.setState(request.NamespacedName, writeState{written: r.Now(), terms: due.owned.terms})
	if due.owned.primary {
		r.recordEvents(due.vs, due.desired)
	}
	return reconcile.Result{}, nil
}

// dueStatus is a status that must be written now.
type dueStatus struct {
	vs      *v1alpha1.VirtualServer
	owned   ownership
	desired v1alpha1.VirtualServerStatus
}

// decide returns the status to write, or else nil and when to reconcile again.
func (r *Reporter) decide(ctx context.Context, name types.NamespacedName) (*dueStatus, reconcile.Result, error) {
	r.decideMu.Lock()
	defer r.decideMu.Unlock()
	r.waitWhileBusy(ctx)
	vs, err := r.Shared.cluster.VirtualServer(ctx, name)
	if err != nil {
		r.deleteState(name)
		return nil, reconcile.Result{}, client.IgnoreNotFound(err)
	}
	owned := r.ownershipOf(vs)
	if len(owned.terms) == 0 {
		return nil, reconcile.Result{}, nil
	}
	before := r.state(name)
	if wait := r.minDelay(owned, &before); wait > 0 {
		return nil, reconcile.Result{RequeueAfter: wait}, nil
	}
	outcome, known := r.outcome(vs)
	if !known {
		return nil, reconcile.Result{}, nil // The Planner requeues it once it has a plan.
	}
	if !maps.Equal(r.ownershipOf(vs).terms, owned.terms) {
		// The director stopped announcing, perhaps briefly. Changed fires when it resumes.
		return nil, reconcile.Result{}, nil
	}
	desired := conditions.VirtualServer(outcome)
	if wait := r.outcomeDelay(vs, outcome, desired, &before); wait > 0 {
		r.setState(name, before)
		return nil, reconcile.Result{RequeueAfter: wait}, nil
	}
	// After an API server outage, the cache can be a minute old, and show a status that another director has since
	// replaced. A director that becomes active again therefore writes every status. A new process has a fresh cache,
	// so it writes only the statuses that differ.
	termChanged := !maps.Equal(before.terms, owned.terms)
	trustsCache := !termChanged || before.terms == nil
	if trustsCache && !owned.needsWrite(vs, desired) {
		before.terms = owned.terms
		before.routineSince = time.Time{}
		r.setState(name, before)
		return nil, reconcile.Result{}, nil
	}
	if next := r.schedule(vs, desired, termChanged, &before); next.RequeueAfter > 0 {
		r.setState(name, before)
		return nil, next, nil
	}
	return &dueStatus{vs, owned, desired}, reconcile.Result{}, nil
}

// recordEvents emits an event for each change, subject to the rate limit. Dropping events during a
// mass change, such as a network failure, saves memory, and the conditions carry the same
// information.
func (r *Reporter) recordEvents(vs *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus) {
	for _, e := range conditions.Events(vs.Status, desired) {
		if r.eventLimiter == nil || r.eventLimiter.TryAccept() {
			r.Events.Eventf(vs, nil, string(e.Type), e.Reason, "Report", "%s", e.Message)
		}
	}
}

// outcome returns the inputs of a VirtualServer's status, or false if its current generation has no
// plan yet.
func (r *Reporter) outcome(vs *v1alpha1.VirtualServer) (conditions.Outcome, bool) {
	outcome := conditions.Outcome{
		VirtualServer: vs,
		Addresses:     map[netip.Addr]conditions.Address{},
		Report:        withoutNodeReplies(r.Director.Report, r.Shared),
		Now:           r.Now(),
	}
	if r.Shared.plans.currentSite().ControlPlane.Is(vs) {
		outcome.ControlPlane = true
		outcome.DirectorsProblem = r.Shared.cluster.Nodes.ControlPlaneProblem(vs.Spec.DirectorPoolName)
	}
	keys, pool := plan.Keys(vs), r.Shared.cluster.Pool(vs.Spec.DirectorPoolName)
	outcome.UsesBGP = pool != nil && pool.Spec.BGP != nil
	outcome.SloppyBlocked = r.Shared.plans.blockers.protocols()
	if len(keys) == 0 || pool == nil {
		// The Planner skips these.
		outcome.Rejection = rejectionOf(vs, pool)
		return outcome, true
	}
	for _, key := range keys {
		stored, planned := r.Shared.plans.get(key)
		if !planned || !stored.covers(vs) {
			return outcome, false
		}
		for i := range stored.rejections {
			if stored.rejections[i].VirtualServer == client.ObjectKeyFromObject(vs) {
				outcome.Rejection = &stored.rejections[i]
			}
		}
		address := r.Director.Address(key.Addr)
		address.Desired = stored.desired
		address.Egress = stored.egress[client.ObjectKeyFromObject(vs)]
		address.FilteredNodes = stored.filtered
		outcome.Addresses[key.Addr] = address
	}
	return outcome, true
}

// rejectionOf returns why a VirtualServer without a DirectorPool or an address is rejected. It
// returns nil if the VirtualServer is being deleted.
func rejectionOf(vs *v1alpha1.VirtualServer, pool *v1alpha1.DirectorPool) *plan.Rejection {
	_, rejections := plan.For(plan.Snapshot{VirtualServers: []v1alpha1.VirtualServer{*vs}, Pool: pool})
	if len(rejections) == 0 {
		return nil
	}
	return &rejections[0]
}

func (r *Reporter) state(name types.NamespacedName) writeState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.states[name]
}

func (r *Reporter) setState(name types.NamespacedName, state writeState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.states == nil {
		r.states = map[types.NamespacedName]writeState{}
	}
	r.states[name] = state
}

func (r *Reporter) deleteState(name types.NamespacedName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.states, name)
}
