// Package service allocates addresses to Services of type LoadBalancer, and creates a VirtualServer
// for each address.
//
// Start with Controller.Reconcile. It reads a Service (request.go), gets the next step from
// internal/ipam (planner.go), performs that write (writes.go), and repeats until no step is left.
// It then reports the result in a condition and in events (report.go). Package balancing adds the settings
// that a Service declares to each write of a VirtualServer (declared.go).
package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// Controller allocates addresses to Services.
type Controller struct {
	// Client reads from the cache, and Live from the API server.
	Client client.Client
	Live   client.Reader
	// WithoutClass makes the controller handle Services without a loadBalancerClass too.
	WithoutClass bool
	// ExtraClasses are additional values of loadBalancerClass that the controller handles.
	ExtraClasses []string
	// InternalClients selects the Services whose clients inside the cluster are left to its service proxy.
	InternalClients forwarding.Mode
	// DefaultMethod is empty, or ClusterProxy to leave all Services that need no feature of the directors to that proxy.
	DefaultMethod v1alpha1.ForwardingMethod
	// FollowRanges replaces an automatically assigned address that has left all ranges.
	FollowRanges bool
	// EnabledDialects lists the other load balancers whose annotations apply. See Dialects.
	EnabledDialects []string
	Events          events.EventRecorder
	Now             func() time.Time
	// Nodes holds the addresses of nodes. The controller keeps it up to date.
	Nodes *snapshot.NodeStore
	// ControlPlane is the API server's VIP, which no Service gets. It may be the zero Addr.
	ControlPlane netip.Addr

	claims   *claimCache
	planner  *planner
	occupied occupiedSet
	// mu lets one worker run at a time. It guards the planner and the following fields. See concurrently.
	mu sync.Mutex
	// warned holds, for each Service, the hashes of the problems that events have reported.
	warned       map[types.NamespacedName][]uint64
	statuses     map[types.NamespacedName]*statusRecord
	records      map[types.NamespacedName]annotation.Writes
	declarations *balancing.Tracker
}

// reasonNameInUse means that another VirtualServer has the name that the Service's own needs.
//   - Service AddressReady (False)
const reasonNameInUse = "NameInUse"

const (
	// maxSteps limits the writes of one reconcile. The next reconcile continues.
	maxSteps = 64
	// blockedRetryInterval is the delay before a step that needs a user's action is retried.
	blockedRetryInterval = time.Minute
	// conflictRetryInterval is the delay after a write conflict, which lets the cache catch up.
	conflictRetryInterval = 100 * time.Millisecond
)

// Reconcile performs the pending steps of one Service.
func (c *Controller) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if request == replanRequest {
		return reconcile.Result{}, c.planner.refresh(ctx, c.allocator)
	}
	result, err := c.reconcile(ctx, request.NamespacedName)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err) || errors.Is(err, errStaleCache) {
		// These errors only show that the cache is behind, as it often is after this controller's own writes. They are
		// neither logged nor subject to a growing backoff.
		return reconcile.Result{RequeueAfter: conflictRetryInterval}, nil
	}
	return result, err
}

// concurrently lets other workers run during a request that writes only a Service or its VirtualServer. It must not
// be used for an AddressClaim: the next decision has to know the result, or two Services could choose one address.
func (c *Controller) concurrently(request func() error) error {
	c.mu.Unlock()
	defer c.mu.Lock()
	return request()
}

func (c *Controller) reconcile(ctx context.Context, name types.NamespacedName) (reconcile.Result, error) {
	view, err := c.read(ctx, c.Client, name, client.MatchingFields{serviceIndex: name.Name})
	if err == nil && view.service != nil && isStub(view.service) && len(c.claims.heldBy(name)) > 0 {
		view, err = c.readLive(ctx, name)
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	c.avoidReserved(view)
	// Each step is one write, chosen from the stored state alone. A manager that dies between two steps therefore
	// leaves nothing that the next one cannot finish.
	for range maxSteps {
		// Another worker may have planned with newer ranges during the last write.
		allocator, err := c.allocator(ctx)
		if err != nil {
			return reconcile.Result{}, err
		}
		step, problems, err := c.planner.next(ctx, allocator, view.state(c))
		if err != nil {
			return reconcile.Result{}, err
		}
		if step.Action.Destructive() && !view.live {
			// A stale cache may lack a Service that exists or was recreated. Acting on it would release an address that
			// is in use, so the step is decided again from a live read.
			if view, err = c.readLive(ctx, name); err != nil {
				return reconcile.Result{}, err
			}
			continue
		}
		problems = slices.Concat(view.problems, problems, view.reservedProblems())
		if step.Action == ipam.Nothing {
			return c.finish(ctx, allocator, view, problems)
		}
		step.allocator, step.problems = allocator, problems
		err = c.perform(ctx, view, step)
		if blocked, ok := errors.AsType[blockedError](err); ok {
			return reconcile.Result{RequeueAfter: blockedRetryInterval}, c.report(ctx, allocator, view, append(problems, blocked.Problem))
		}
		if err != nil {
			return reconcile.Result{}, err
		}
	}
	return reconcile.Result{RequeueAfter: conflictRetryInterval}, nil
}

// finish reports on a Service that has no step left.
func (c *Controller) finish(ctx context.Context, allocator ipam.Allocator, view *serviceView, problems []ipam.Problem) (reconcile.Result, error) {
	if wait := view.announcementDue(c.Now()); wait > 0 && len(problems) == 0 {
		c.warn(view, nil)
		return reconcile.Result{RequeueAfter: wait}, nil
	}
	if err := c.report(ctx, allocator, view, problems); err != nil || view.service == nil {
		return reconcile.Result{}, err
	}
	c.occupied.forget(view.announced())
	if slices.ContainsFunc(problems, func(p ipam.Problem) bool { return p.Reason == ipam.ReasonPortInUse }) {
		return reconcile.Result{RequeueAfter: blockedRetryInterval}, nil // No event marks the end of a port's reservation.
	}
	if view.balancing != nil {
		return reconcile.Result{RequeueAfter: view.balancing.RecheckAfter()}, nil
	}
	return reconcile.Result{}, c.dropFinalizer(ctx, view.service)
}

// serviceView holds a Service and its VirtualServers. Each write stores its result here.
type serviceView struct {
	name types.NamespacedName
	// service is nil if the Service does not exist.
	service *corev1.Service
	servers map[netip.Addr]*v1alpha1.VirtualServer
	// live is set if the objects were read from the API server, bypassing the cache.
	live bool
	// inputs are the parts of forwarding.Inputs that come from outside the Service and its VirtualServers.
	inputs forwarding.Inputs
	// facts determine what the Service may declare.
	facts balancing.Facts
	// unguardedPools has an entry for each pool, which is true if the pool disables the guard.
	unguardedPools map[string]bool
	// spreadingPools use the scheduler mh.
	spreadingPools map[string]bool
	// livePools are the pools that have not been removed.
	livePools map[string]bool
	// balancing is nil unless the controller manages the Service.
	balancing *balancing.Declaration
	// problems are the invalid parts of the Service's request.
	problems []ipam.Problem
}

// read reads a Service, and the VirtualServers in its namespace that match filter.
func (c *Controller) read(ctx context.Context, reader client.Reader, name types.NamespacedName, filter client.ListOption) (*serviceView, error) {
	view := &serviceView{name: name, servers: map[netip.Addr]*v1alpha1.VirtualServer{}}
	var service corev1.Service
	err := reader.Get(ctx, name, &service)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading Service %s: %w", name, err)
	}
	if err == nil {
		view.service = &service
	}
	if view.service == nil || !c.manages(view.service) {
		c.declarations.Forget(name)
	} else if err := c.readCluster(ctx, view); err != nil {
		return nil, err
	}
	var servers v1alpha1.VirtualServerList
	if err := reader.List(ctx, &servers, client.InNamespace(name.Namespace), filter); err != nil {
		return nil, fmt.Errorf("listing the VirtualServers of Service %s: %w", name, err)
	}
	for i := range servers.Items {
		if addr, ok := generatedFor(&servers.Items[i]); ok && servers.Items[i].DeletionTimestamp == nil {
			view.servers[addr] = &servers.Items[i]
		}
	}
	return view, nil
}

// readCluster adds what the VirtualServers of a managed Service depend on.
func (c *Controller) readCluster(ctx context.Context, view *serviceView) error {
	var pools v1alpha1.DirectorPoolList
	var directors v1alpha1.DirectorList
	for _, list := range []client.ObjectList{&pools, &directors} {
		if err := c.Client.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return fmt.Errorf("listing DirectorPools and Directors: %w", err)
		}
	}
	if err := c.readForwarding(ctx, view, directors.Items); err != nil {
		return err
	}
	view.unguardedPools, view.spreadingPools = unguardedPools(pools.Items), spreadingPools(pools.Items, directors.Items)
	view.livePools = livePools(pools.Items, directors.Items)
	view.facts.Unguarded, view.facts.MissingModules = view.unguardedPools, missingModules(directors.Items)
	view.balancing = c.declarations.Read(view.service, view.facts)
	return nil
}

// readLive is like read, but bypasses the cache, and refreshes the Service's AddressClaims too.
func (c *Controller) readLive(ctx context.Context, name types.NamespacedName) (*serviceView, error) {
	view, err := c.read(ctx, c.Live, name, client.MatchingLabels{v1alpha1.LabelService: name.Name})
	if err != nil {
		return nil, err
	}
	view.live = true
	for _, addr := range slices.Concat(c.claims.heldBy(name), slices.Collect(maps.Keys(view.servers))) {
		var claim v1alpha1.AddressClaim
		err := c.Live.Get(ctx, types.NamespacedName{Name: v1alpha1.AddressClaimName(addr)}, &claim)
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading the AddressClaim of %s: %w", addr, err)
		}
		if err == nil {
			c.claims.set(&claim, true)
		}
	}
	return view, nil
}

// state returns the allocator's input, and resets view.problems.
func (view *serviceView) state(c *Controller) ipam.State {
	state := ipam.State{Name: view.name, Servers: map[netip.Addr]ipam.Server{}}
	view.problems = nil
	held := c.claims.heldBy(view.name)
	if view.service != nil {
		state.Recorded = recordedAddresses(view.service)
		// Addresses that another load balancer assigned must not be removed.
		state.Published = slices.DeleteFunc(view.published(), func(addr netip.Addr) bool { return !slices.Contains(held, addr) })
		if c.manages(view.service) {
			state.Service, view.problems = requestOf(view.service, c.EnabledDialects)
		}
	}
	if state.Service != nil && state.Service.Frozen {
		if problem := sourceRangeProblem(view.service, c.claims.portCount(state.Service)); problem != nil {
			state.Service, view.problems = nil, []ipam.Problem{*problem}
		}
	}
	if state.Service != nil {
		view.problems = slices.Concat(view.problems, view.forwardingProblems(), view.closedProblems(), view.denialGaps(), view.externalIPProblems())
		state.SkipRecord = c.recordIsContested(view)
		if state.SkipRecord {
			view.problems = append(view.problems, contestedRecord())
		}
	}
	for addr, vs := range view.servers {
		server := serverState(vs, addr)
		if state.Service != nil {
			desired := view.desiredServer(addr, vs.Spec.DirectorPoolName, server.Ports, vs.Spec.Ports)
			server.Outdated = update(vs.DeepCopy(), desired) || view.balancing.Outdated(vs)
		}
		state.Servers[addr] = server
	}
	return state
}
