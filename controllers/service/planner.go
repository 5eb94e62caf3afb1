package service

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

const (
	// replanDelay batches the events that invalidate a plan.
	replanDelay = 250 * time.Millisecond
	// provisionalInterval is the lifetime of a plan whose own execution can help a waiting request.
	provisionalInterval = time.Second
	// waitingInterval is the lifetime of any other plan. Reservations end without an event.
	waitingInterval = time.Minute
)

// replanRequest is the work item that renews the plan. No Service has its name.
var replanRequest = reconcile.Request{}

// planner keeps the plan for all waiting Services. An event causes one new plan, and wakes only the
// Services whose outcome has changed. Only invalidate may be called without Controller.mu.
type planner struct {
	reader client.Reader
	claims *claimCache
	// parse returns the request of a Service, or nil if it has none.
	parse func(*corev1.Service) *ipam.Service
	// queue is nil until the controller starts.
	queue queue

	plan     ipam.Plan
	outdated atomic.Bool
	// parsed caches the request of each Service until the Service changes.
	parsed map[types.NamespacedName]parsedRequest
}

type parsedRequest struct {
	uid     types.UID
	version string
	request *ipam.Service
}

// newQueue creates the controller's work queue, before any event is delivered.
func (p *planner) newQueue(name string, limiter workqueue.TypedRateLimiter[reconcile.Request]) queue {
	p.queue = newFairQueue(name, limiter)
	return p.queue
}

// invalidate marks the plan as outdated.
func (p *planner) invalidate() {
	p.outdated.Store(true)
	if p.queue != nil {
		p.queue.AddAfter(replanRequest, replanDelay)
	}
}

// next returns the next step of a Service. It computes a new plan if the step depends on an outdated one.
func (p *planner) next(ctx context.Context, allocator ipam.Allocator, state ipam.State) (decision, []ipam.Problem, error) {
	plan := p.plan
	if p.outdated.Load() {
		plan = ipam.Plan{}
	}
	step, problems := p.claims.next(allocator, state, plan)
	if step.Action != ipam.Replan {
		return step, problems, nil
	}
	if err := p.replan(ctx, allocator, state.Service); err != nil {
		return decision{}, nil, err
	}
	step, problems = p.claims.next(allocator, state, p.plan)
	if step.Action == ipam.Replan {
		return decision{}, nil, errStaleCache
	}
	return step, problems, nil
}

// refresh computes a new plan if any Service is waiting.
func (p *planner) refresh(ctx context.Context, read func(context.Context) (ipam.Allocator, error)) error {
	if !p.plan.Waiting() {
		return nil
	}
	allocator, err := read(ctx)
	if err != nil {
		return err
	}
	return p.replan(ctx, allocator, nil)
}

// replan computes a plan from the cached Services. A request that is not nil replaces the cached one of its Service.
func (p *planner) replan(ctx context.Context, allocator ipam.Allocator, own *ipam.Service) error {
	// The flag is cleared before the Services are read, so that an event during the computation causes another plan.
	p.outdated.Store(false)
	var services corev1.ServiceList
	if err := p.reader.List(ctx, &services, client.UnsafeDisableDeepCopy); err != nil {
		p.outdated.Store(true)
		return fmt.Errorf("listing Services: %w", err)
	}
	var requests []*ipam.Service
	parsed := make(map[types.NamespacedName]parsedRequest, len(p.parsed))
	for i := range services.Items {
		if entry := p.lookup(&services.Items[i]); entry.request != nil {
			parsed[entry.request.Service] = entry
			requests = append(requests, entry.request)
		}
		if addrs := externalIPs(&services.Items[i]); len(addrs) > 0 {
			allocator.ExternalIPs = append(allocator.ExternalIPs, addrs)
		}
	}
	if own != nil {
		requests = append(slices.DeleteFunc(requests, func(s *ipam.Service) bool { return s.Service == own.Service }), own)
	}
	before := p.plan
	p.plan, p.parsed = p.claims.plan(allocator, requests), parsed
	if p.queue == nil {
		return nil
	}
	for _, name := range p.plan.Changed(before) {
		p.queue.Add(reconcile.Request{NamespacedName: name})
	}
	if p.plan.Provisional() {
		p.queue.AddAfter(replanRequest, provisionalInterval)
	} else if p.plan.Waiting() {
		p.queue.AddAfter(replanRequest, waitingInterval)
	}
	return nil
}

func (p *planner) lookup(service *corev1.Service) parsedRequest {
	if cached, found := p.parsed[client.ObjectKeyFromObject(service)]; found && cached.uid == service.UID && cached.version == service.ResourceVersion {
		return cached
	}
	return parsedRequest{service.UID, service.ResourceVersion, p.parse(service)}
}

// request returns the request of a cached Service, or nil if there is none.
func (p *planner) request(ctx context.Context, name types.NamespacedName) *ipam.Service {
	var service corev1.Service
	if err := p.reader.Get(ctx, name, &service, client.UnsafeDisableDeepCopy); err != nil {
		return nil
	}
	return p.lookup(&service).request
}
