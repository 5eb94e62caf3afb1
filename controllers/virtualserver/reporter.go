package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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

// Observed is the director whose work is reported.
type Observed interface {
	Site() Site
	// Group returns the group of the director's pool that a VIP is in.
	Group(netip.Addr) int32
	// Active says that this director is the active one of a group.
	Active(group int32) bool
	// Term returns the epoch in which a group's Lease is this director's, and since
	// when; 0 if it is not known to be.
	Term(group int32) (epoch int64, since time.Time)
	// Address returns what became of a VIP here, but for its plan.
	Address(netip.Addr) conditions.Address
	// Plan returns the plan of a VIP that the director carries out; false if it
	// serves it by none.
	Plan(netip.Addr) (plan.Desired, bool)
	// Report returns what is known of a probe.
	Report(health.Probe) health.Report
}

const (
	// urgentEvery bounds how often changes of state are written, calmlyEvery all
	// others.
	urgentEvery = time.Second
	calmlyEvery = 10 * time.Second
	// firstPatience is how long a VirtualServer that has no status yet waits for its
	// outcome, so that it is written once.
	firstPatience = 3 * time.Second
	// yielding is how soon a write comes to its turn that lets others go first.
	yielding = time.Nanosecond
	// writesAtOnce is how many statuses are written at once. The API server bounds by its own
	// fairness what that costs others.
	writesAtOnce = 16
	// eventsPerSecond and eventsAtOnce bound the events: each is a request as a status is.
	eventsPerSecond, eventsAtOnce = 5, 100
	// announcing is how long, for each VirtualServer that there is, a director that has taken
	// over writes no status, and announcingMost how long in all: announcing the VIPs comes first.
	announcing, announcingMost = 2 * time.Millisecond, 3 * time.Second
)

// Reporter writes the status of the VirtualServers that the director is active
// for: the addresses of its groups, and all else of those whose first address is in
// one. Nothing decides from that status. It goes by the plans that the planner made.
type Reporter struct {
	// Client writes. SetupWithManager makes it one whose requests do not wait for each
	// other.
	Client   client.Client
	Director Observed
	// Busy says that many VIPs wait to be changed in the kernel; nil is never.
	Busy func() bool
	// Changed has an event for each VIP whose outcome changed, and one of the
	// zero Key when a group moved.
	Changed <-chan event.TypedGenericEvent[netstate.Key]
	// Workloads are those of the planner.
	Workloads *Workloads
	Events    events.EventRecorder
	Now       func() time.Time

	// bound is how many events there may be; nil is no bound.
	bound flowcontrol.RateLimiter

	// deciding is held while a status is worked out. Requests wait side by side, but so many goroutines
	// that compute would keep the election from Go's few threads.
	deciding sync.Mutex

	mu      sync.Mutex
	reports map[types.NamespacedName]report
}

// report is what a reporter remembers of a VirtualServer.
type report struct {
	// written is when its status was last written, waiting since when the first is waited
	// for.
	written, waiting time.Time
	// terms are those, by groups, in which it was last written, or found to be right.
	terms map[int32]int64
	// yielded says that what is to be written let others go first.
	yielded bool
}

// SetupWithManager starts the reporter with the manager.
func (r *Reporter) SetupWithManager(mgr manager.Manager) error {
	if r.Workloads == nil {
		return errors.New("the reporter has no Workloads")
	}
	unbound := rest.CopyConfig(mgr.GetConfig())
	unbound.QPS, unbound.RateLimiter = -1, nil
	var err error
	r.Client, err = client.New(unbound, client.Options{HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper()})
	if err != nil {
		return fmt.Errorf("making the client that writes statuses: %w", err)
	}
	r.bound = flowcontrol.NewTokenBucketRateLimiter(eventsPerSecond, eventsAtOnce)
	return builder.ControllerManagedBy(mgr).
		Named("status").
		WithOptions(controller.Options{MaxConcurrentReconciles: writesAtOnce}).
		WatchesRawSource(snapshot.VirtualServers(r.Workloads.cluster, &handler.TypedEnqueueRequestForObject[*v1alpha1.VirtualServer]{})).
		WatchesRawSource(source.TypedFunc[reconcile.Request](func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
			r.Workloads.plans.onWake(func(names []types.NamespacedName) { enqueue(queue, names, 0) })
			return nil
		})).
		WatchesRawSource(source.TypedChannel(r.Changed, handler.TypedFuncs[netstate.Key, reconcile.Request]{
			GenericFunc: func(_ context.Context, e event.TypedGenericEvent[netstate.Key], queue workqueue.TypedRateLimitingInterface[reconcile.Request]) {
				enqueue(queue, r.naming(e.Object), r.quietFor(e.Object))
			},
		})).
		Complete(r)
}

func enqueue(queue workqueue.TypedRateLimitingInterface[reconcile.Request], names []types.NamespacedName, after time.Duration) {
	for _, name := range names {
		queue.AddAfter(reconcile.Request{NamespacedName: name}, after)
	}
}

// quietFor returns for how long nothing is to be reported of a key, or, for the zero Key, of
// any, since VIPs may be announced for the first time just then.
func (r *Reporter) quietFor(key netstate.Key) time.Duration {
	quiet := min(announcing*time.Duration(r.Workloads.cluster.Count()), announcingMost)
	if key == (netstate.Key{}) {
		return quiet
	}
	_, since := r.Director.Term(r.Director.Group(key.Addr))
	return quiet - r.Now().Sub(since)
}

// everyServer stands for all VirtualServers until its turn: to queue thousands takes time from
// the announcements of a takeover.
var everyServer = types.NamespacedName{}

// naming lists the VirtualServers that name a key, or, for the zero Key, everyServer.
func (r *Reporter) naming(key netstate.Key) []types.NamespacedName {
	if key == (netstate.Key{}) {
		return []types.NamespacedName{everyServer}
	}
	return r.Workloads.cluster.Named(r.Workloads.plans.current().Pool, key)
}

// Reconcile writes the status of one VirtualServer if this director is to.
func (r *Reporter) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if request.NamespacedName == everyServer {
		r.Workloads.plans.tell(r.Workloads.cluster.All())
		return reconcile.Result{}, nil
	}
	due, later, err := r.decide(ctx, request.NamespacedName)
	if due == nil {
		return later, err
	}
	if err := r.write(ctx, due.vs, due.mine, due.wanted); err != nil {
		return reconcile.Result{}, err
	}
	r.remember(request.NamespacedName, report{written: r.Now(), terms: due.mine.terms})
	if due.mine.report {
		r.tell(due.vs, due.wanted)
	}
	return reconcile.Result{}, nil
}

// dueStatus is a status that is to be written now.
type dueStatus struct {
	vs     *v1alpha1.VirtualServer
	mine   part
	wanted v1alpha1.VirtualServerStatus
}

// decide returns what is to be written of a VirtualServer, or else when to look again.
func (r *Reporter) decide(ctx context.Context, name types.NamespacedName) (*dueStatus, reconcile.Result, error) {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	r.giveWay(ctx)
	vs, err := r.Workloads.cluster.VirtualServer(ctx, name)
	if err != nil {
		r.forget(name)
		return nil, reconcile.Result{}, client.IgnoreNotFound(err)
	}
	mine := r.mine(vs)
	if len(mine.terms) == 0 {
		return nil, reconcile.Result{}, nil
	}
	before := r.remembered(name)
	if wait := r.tooSoon(mine, &before); wait > 0 {
		return nil, reconcile.Result{RequeueAfter: wait}, nil
	}
	outcome, known := r.outcome(vs)
	if !known {
		return nil, reconcile.Result{}, nil // the planner tells when it is
	}
	if !maps.Equal(r.mine(vs).terms, mine.terms) {
		// It stopped announcing meanwhile, perhaps for a moment. Changed tells when that is over.
		return nil, reconcile.Result{}, nil
	}
	wanted := conditions.VirtualServer(outcome)
	if wait := r.await(vs, outcome, wanted, &before); wait > 0 {
		r.remember(name, before)
		return nil, reconcile.Result{RequeueAfter: wait}, nil
	}
	first := !maps.Equal(before.terms, mine.terms)
	if (!first || before.terms == nil) && !mine.differ(vs, wanted) {
		before.terms = mine.terms
		r.remember(name, before)
		return nil, reconcile.Result{}, nil
	}
	if turn := r.turn(vs, wanted, first, &before); turn.RequeueAfter > 0 {
		r.remember(name, before)
		return nil, turn, nil
	}
	return &dueStatus{vs, mine, wanted}, reconcile.Result{}, nil
}

// tell makes events of what changed. When very many change at once, as when a network
// fails, it does so of some: each event that waits to be written takes memory, and the
// conditions say the same.
func (r *Reporter) tell(vs *v1alpha1.VirtualServer, wanted v1alpha1.VirtualServerStatus) {
	for _, e := range conditions.Events(vs.Status, wanted) {
		if r.bound == nil || r.bound.TryAccept() {
			r.Events.Eventf(vs, nil, string(e.Type), e.Reason, "Report", "%s", e.Message)
		}
	}
}

// tooSoon returns for how long nothing is to be written whatever there is to say; 0 if it may
// be. So that is not even looked at.
func (r *Reporter) tooSoon(mine part, before *report) time.Duration {
	if maps.Equal(before.terms, mine.terms) {
		return urgentEvery - r.Now().Sub(before.written)
	}
	left := time.Duration(0)
	for group := range mine.terms {
		_, since := r.Director.Term(group)
		left = max(left, r.quietFor(netstate.Key{})-r.Now().Sub(since))
	}
	return left
}

// await returns for how long the outcome is not to be reported yet, unless there is a new
// one before; 0 if it is. While a plan is being carried out, which takes a moment, to report
// it would make each edit a change of state, and what was done for one generation look as if
// it had been done for the next.
func (r *Reporter) await(vs *v1alpha1.VirtualServer, outcome conditions.Outcome, wanted v1alpha1.VirtualServerStatus, before *report) time.Duration {
	if len(vs.Status.Conditions) > 0 {
		if r.underWay(outcome) {
			return calmlyEvery
		}
		return 0
	}
	if !r.underWay(outcome) && !conditions.Pending(wanted) {
		return 0
	}
	if before.waiting.IsZero() {
		before.waiting = r.Now()
	}
	return max(0, firstPatience-r.Now().Sub(before.waiting))
}

// turn returns when the status is to be written, and how much it counts then; at once if
// RequeueAfter is 0. A VirtualServer that changes all the time costs a bounded number of
// writes, and those whose conditions changed go before all others.
func (r *Reporter) turn(vs *v1alpha1.VirtualServer, wanted v1alpha1.VirtualServerStatus, first bool, before *report) reconcile.Result {
	urgency := conditions.UrgencyOf(vs.Status, wanted)
	every := urgentEvery
	if !first && urgency == conditions.UrgencyLow {
		every = calmlyEvery
	}
	if left := every - r.Now().Sub(before.written); left > 0 {
		return reconcile.Result{RequeueAfter: left, Priority: new(int(urgency))}
	}
	if urgency < conditions.UrgencyHigh && !before.yielded {
		before.yielded = true
		return reconcile.Result{RequeueAfter: yielding, Priority: new(int(urgency))}
	}
	return reconcile.Result{}
}

// underWay says whether what the director does for a VirtualServer is of an
// older plan, or not done yet.
func (r *Reporter) underWay(outcome conditions.Outcome) bool {
	for vip, address := range outcome.Addresses {
		if len(address.Desired.State.Services) == 0 {
			continue
		}
		carriedOut, serves := r.Director.Plan(vip)
		if !serves || !sameState(carriedOut.State, address.Desired.State) ||
			!address.Programmed && address.Failure == (conditions.Failure{}) {
			return true
		}
	}
	return false
}

func sameState(a, b netstate.State) bool {
	return maps.Equal(a.Guard, b.Guard) && maps.Equal(a.Addresses, b.Addresses) &&
		maps.Equal(a.Services, b.Services) && maps.Equal(a.Destinations, b.Destinations)
}

// part is what a director reports of a VirtualServer.
type part struct {
	// terms are those of the groups whose addresses it writes; it writes all else if
	// report is true.
	terms  map[int32]int64
	report bool
}

// mine says what this director reports of the VirtualServer: it is active for some
// of its groups, by their Leases, or, if there is no such pool, its own is the first
// pool there is.
func (r *Reporter) mine(vs *v1alpha1.VirtualServer) part {
	mine, groups := part{terms: map[int32]int64{}}, map[int32]bool{}
	for _, text := range vs.Spec.Addresses {
		// What is no address is reported too, with group 0.
		addr, _ := netip.ParseAddr(string(text))
		group := r.Director.Group(addr)
		// Who hands over goes on announcing for a moment, and has no term any more: it
		// would write over what its successor has written, which may not see that soon.
		if term, _ := r.Director.Term(group); term != 0 && r.Director.Active(group) {
			mine.terms[group] = term
			mine.report = mine.report || len(groups) == 0
		}
		groups[group] = true
	}
	for _, address := range vs.Status.Addresses {
		if mine.report && !groups[address.Group] {
			// Of a pool of the same name that had other groups: nobody else takes it away.
			mine.terms[address.Group] = 0
		}
	}
	if len(mine.terms) == 0 || !r.ours(vs) {
		return part{}
	}
	return mine
}

// differ says whether there is something to write.
func (p part) differ(vs *v1alpha1.VirtualServer, wanted v1alpha1.VirtualServerStatus) bool {
	if p.report && conditions.ReportDiffers(vs, wanted) {
		return true
	}
	for group := range p.terms {
		if conditions.AddressesDiffer(vs, group, wanted) || p.report && conditions.Superseded(vs, group) {
			return true
		}
	}
	return false
}

// ours says whether the VirtualServer is for directors of this one's pool to report.
func (r *Reporter) ours(vs *v1alpha1.VirtualServer) bool {
	own, named := r.Workloads.plans.current().Pool, vs.Spec.DirectorPoolName
	if own == "" || named == own {
		return own != ""
	}
	first := r.Workloads.cluster.FirstPool()
	return r.Workloads.cluster.Pool(named) == nil && (first == "" || own <= first)
}

// outcome gathers what became of a VirtualServer; false if that is not known, since it is
// not planned as it is now.
func (r *Reporter) outcome(vs *v1alpha1.VirtualServer) (conditions.Outcome, bool) {
	outcome := conditions.Outcome{
		VirtualServer: vs,
		Addresses:     map[netip.Addr]conditions.Address{},
		Report:        withoutNodeReplies(r.Director.Report, r.Workloads),
		Now:           r.Now(),
	}
	keys, pool := plan.Keys(vs), r.Workloads.cluster.Pool(vs.Spec.DirectorPoolName)
	if len(keys) == 0 || pool == nil {
		// The planner plans neither.
		outcome.Rejection = refusalOf(vs, pool)
		return outcome, true
	}
	for _, key := range keys {
		of, planned := r.Workloads.plans.of(key)
		if !planned || !of.knows(vs) {
			return outcome, false
		}
		for i := range of.rejections {
			if of.rejections[i].VirtualServer == client.ObjectKeyFromObject(vs) {
				outcome.Rejection = &of.rejections[i]
			}
		}
		address := r.Director.Address(key.Addr)
		address.Desired = of.desired
		outcome.Addresses[key.Addr] = address
	}
	return outcome, true
}

// refusalOf returns why a VirtualServer is refused that has no DirectorPool or no address;
// nil if it is being deleted.
func refusalOf(vs *v1alpha1.VirtualServer, pool *v1alpha1.DirectorPool) *plan.Rejection {
	_, rejections := plan.For(plan.Snapshot{VirtualServers: []v1alpha1.VirtualServer{*vs}, Pool: pool})
	if len(rejections) == 0 {
		return nil
	}
	return &rejections[0]
}

func (r *Reporter) remembered(name types.NamespacedName) report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reports[name]
}

// remember notes what is known of a VirtualServer. In a new term all of them are written,
// whatever the cache shows: it may be behind, as for up to a minute after the API server was
// away, and show what this director itself wrote before another was active. The first term of a
// process goes by the cache, which it has filled itself: a restart writes only what has changed.
func (r *Reporter) remember(name types.NamespacedName, now report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reports == nil {
		r.reports = map[types.NamespacedName]report{}
	}
	r.reports[name] = now
}

func (r *Reporter) forget(name types.NamespacedName) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.reports, name)
}

// write applies the director's part, as the field managers that successors share. Who reports
// writes the addresses of its groups with the rest, in one request.
func (r *Reporter) write(ctx context.Context, vs *v1alpha1.VirtualServer, mine part, wanted v1alpha1.VirtualServerStatus) error {
	groups := slices.Sorted(maps.Keys(mine.terms))
	if mine.report {
		apply, err := conditions.ReporterApply(vs, wanted, groups...)
		if err := r.apply(ctx, apply, err, conditions.ReporterManager); err != nil {
			return err
		}
		groups = slices.DeleteFunc(groups, func(group int32) bool { return !conditions.Superseded(vs, group) })
		wanted.Addresses = nil
	}
	for _, group := range groups {
		apply, err := conditions.AddressesApply(vs, group, wanted)
		if err := r.apply(ctx, apply, err, conditions.AddressesManager(vs.Spec.DirectorPoolName, group)); err != nil {
			return err
		}
	}
	return nil
}

// apply applies a status. The API server answers with the metadata alone: to read the whole object
// would cost as much as all else that is done for it.
func (r *Reporter) apply(ctx context.Context, object *unstructured.Unstructured, err error, manager string) error {
	if err != nil {
		return err
	}
	body, err := object.MarshalJSON()
	if err != nil {
		return fmt.Errorf("writing the status of VirtualServer %s/%s: %w", object.GetNamespace(), object.GetName(), err)
	}
	answer := &metav1.PartialObjectMetadata{}
	answer.SetGroupVersionKind(object.GroupVersionKind())
	answer.SetNamespace(object.GetNamespace())
	answer.SetName(object.GetName())
	// One that is gone needs no status.
	if err := r.Client.Status().Patch(ctx, answer, client.RawPatch(types.ApplyPatchType, body),
		client.FieldOwner(manager), client.ForceOwnership); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("writing the status of VirtualServer %s/%s: %w", object.GetNamespace(), object.GetName(), err)
	}
	return nil
}
