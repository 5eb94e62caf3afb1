// Package service gives Services of type LoadBalancer their addresses, and has directors serve them:
// it makes a VirtualServer for each address. internal/ipam decides, one write after the other.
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
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// Controller gives Services addresses.
type Controller struct {
	// Client reads from a cache. Live asks the API server at each call.
	Client client.Client
	Live   client.Reader
	// WithoutClass says that Services without a class are ours too.
	WithoutClass bool
	// ExtraClasses are further values of loadBalancerClass that the controller serves.
	ExtraClasses []string
	// Read names the load balancers whose annotations count too: some of Dialects.
	Read   []string
	Events events.EventRecorder
	Now    func() time.Time
	// Cluster knows the addresses of nodes. The controller keeps it up to date.
	Cluster *snapshot.Cluster

	ledger   *ledger
	planner  *planner
	occupied occupied
	mu       sync.Mutex
	// warned has the hashes of the problems that events have reported, for each Service that has any.
	warned  map[types.NamespacedName][]uint64
	written map[types.NamespacedName]*written
}

// reasonNameInUse: a VirtualServer that a user has made has the name that one of a Service needs.
const reasonNameInUse = "NameInUse"

const (
	// mostSteps bounds what one turn of a Service does: another turn goes on.
	mostSteps = 64
	// stuck is how long the manager waits for a user to change what is in the way.
	stuck = time.Minute
	// again is how soon a write is tried again that met another version than it started from: a
	// cache will have it by then.
	again = 100 * time.Millisecond
)

// Reconcile carries out the steps that are due for one Service.
func (c *Controller) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if request == replanRequest {
		return reconcile.Result{}, c.planner.refresh(ctx, c.book)
	}
	result, err := c.reconcile(ctx, request.NamespacedName)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err) || errors.Is(err, errBehind) {
		return reconcile.Result{RequeueAfter: again}, nil
	}
	return result, err
}

func (c *Controller) reconcile(ctx context.Context, name types.NamespacedName) (reconcile.Result, error) {
	of, err := c.read(ctx, c.Client, name, client.MatchingFields{serviceIndex: name.Name})
	if err == nil && of.service != nil && isStub(of.service) && len(c.ledger.heldBy(name)) > 0 {
		of, err = c.readLive(ctx, name)
	}
	if err != nil {
		return reconcile.Result{}, err
	}
	c.avoidReserved(of)
	book, err := c.book(ctx)
	if err != nil {
		return reconcile.Result{}, err
	}
	for range mostSteps {
		step, problems, err := c.planner.next(ctx, book, of.state(c))
		if err != nil {
			return reconcile.Result{}, err
		}
		if step.Do.Takes() && !of.live {
			// A cache may miss the Service, or that it was made again.
			if of, err = c.readLive(ctx, name); err != nil {
				return reconcile.Result{}, err
			}
			continue
		}
		problems = slices.Concat(of.problems, problems, of.reservedProblems())
		if step.Do == ipam.Nothing {
			return c.finish(ctx, book, of, problems)
		}
		err = c.carryOut(ctx, of, step)
		if blocked, is := errors.AsType[stuckError](err); is {
			return reconcile.Result{RequeueAfter: stuck}, c.tell(ctx, book, of, append(problems, blocked.Problem))
		}
		if err != nil {
			return reconcile.Result{}, err
		}
	}
	return reconcile.Result{RequeueAfter: again}, nil
}

// finish does what is left when a Service has the addresses that it can have.
func (c *Controller) finish(ctx context.Context, book ipam.Allocator, of *objects, problems []ipam.Problem) (reconcile.Result, error) {
	if err := c.tell(ctx, book, of, problems); err != nil || of.service == nil {
		return reconcile.Result{}, err
	}
	c.occupied.forget(of.answered())
	if slices.ContainsFunc(problems, func(p ipam.Problem) bool { return p.Reason == ipam.ReasonPortInUse }) {
		return reconcile.Result{RequeueAfter: stuck}, nil // No event marks the end of a port's reservation.
	}
	return reconcile.Result{}, c.dropFinalizer(ctx, of.service)
}

// objects are those of one Service. What is written is put back here.
type objects struct {
	name types.NamespacedName
	// service is nil if there is none.
	service *corev1.Service
	servers map[netip.Addr]*v1alpha1.VirtualServer
	// live says that all of it comes from the API server itself.
	live bool
	// proxied says why connections are left to the cluster's own proxy; empty if they are not.
	proxied string
	// besideProxy are the pools in which that proxy serves the internal clients alone.
	besideProxy map[string]bool
	// problems are what cannot be understood of what the Service asks for.
	problems []ipam.Problem
}

// read reads a Service and its VirtualServers, which are those of its namespace that made selects.
func (c *Controller) read(ctx context.Context, reader client.Reader, name types.NamespacedName, made client.ListOption) (*objects, error) {
	of := &objects{name: name, servers: map[netip.Addr]*v1alpha1.VirtualServer{}}
	var service corev1.Service
	err := reader.Get(ctx, name, &service)
	if client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading Service %s: %w", name, err)
	}
	if err == nil {
		of.service = &service
		if of.besideProxy, err = c.poolsBesideProxy(ctx, &service); err != nil {
			return nil, err
		}
		if of.proxied, err = c.whyProxied(ctx, &service); err != nil {
			return nil, err
		}
	}
	var servers v1alpha1.VirtualServerList
	if err := reader.List(ctx, &servers, client.InNamespace(name.Namespace), made); err != nil {
		return nil, fmt.Errorf("listing the VirtualServers of Service %s: %w", name, err)
	}
	for i := range servers.Items {
		if addr, is := generatedFor(&servers.Items[i]); is && servers.Items[i].DeletionTimestamp == nil {
			of.servers[addr] = &servers.Items[i]
		}
	}
	return of, nil
}

// readLive asks the API server itself, for the claims of the Service's addresses too.
func (c *Controller) readLive(ctx context.Context, name types.NamespacedName) (*objects, error) {
	of, err := c.read(ctx, c.Live, name, client.MatchingLabels{v1alpha1.LabelService: name.Name})
	if err != nil {
		return nil, err
	}
	of.live = true
	for _, addr := range slices.Concat(c.ledger.heldBy(name), slices.Collect(maps.Keys(of.servers))) {
		var claim v1alpha1.AddressClaim
		err := c.Live.Get(ctx, types.NamespacedName{Name: v1alpha1.AddressClaimName(addr)}, &claim)
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading the claim of %s: %w", addr, err)
		}
		if err == nil {
			c.ledger.set(&claim, true)
		}
	}
	return of, nil
}

// state is what the decision goes by.
func (of *objects) state(c *Controller) ipam.State {
	state := ipam.State{Name: of.name, Serving: map[netip.Addr]ipam.Serving{}}
	of.problems = nil
	held := c.ledger.heldBy(of.name)
	if of.service != nil {
		state.Noted = noted(of.service)
		// What somebody else gave the Service is not ours to take away.
		state.Shown = slices.DeleteFunc(of.given(), func(addr netip.Addr) bool { return !slices.Contains(held, addr) })
		if c.isOurs(of.service) {
			state.Service, of.problems = requestOf(of.service, c.Read)
		}
	}
	if state.Service != nil && state.Service.Frozen {
		if problem := refusesAll(of.service, c.ledger.portCount(state.Service)); problem != nil {
			state.Service, of.problems = nil, []ipam.Problem{*problem}
		}
	}
	if state.Service != nil {
		of.problems = append(of.problems, of.misdelivery()...)
	}
	for addr, vs := range of.servers {
		_, its, _ := serving(vs)
		if state.Service != nil {
			its.Outdated = update(vs.DeepCopy(), of.serverOf(addr, vs.Spec.DirectorPoolName, its.Ports))
		}
		state.Serving[addr] = its
	}
	return state
}
