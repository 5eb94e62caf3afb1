// Package virtualserver has the director's two controllers for VirtualServers. Planner computes the
// desired state of each VIP and passes it to the director. Reporter writes the outcome into the
// status. Start with Planner.Reconcile, then read Reporter.Reconcile.
package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// Programmer is the part of the director that applies plans.
type Programmer interface {
	// Site returns the current description of the node.
	Site() Site
	// Program sets the desired state of one VIP.
	Program(plan.Desired)
	// Remove reports that a VIP has no desired state. The director confirms this before it removes
	// the VIP.
	Remove(netstate.Key)
	// Keys returns the VIPs that the director has programmed or adopted.
	Keys() []netstate.Key
	// Synced reports that every VIP of the pool has been planned since the director joined it.
	Synced(pool string)
}

// Planner computes the plan of each VIP in the director's pool. It plans one key at a time.
type Planner struct {
	// Live reads from the API server, bypassing the cache.
	Live     client.Reader
	Director Programmer
	// Shared must be the same value as the Reporter's.
	Shared *Shared
	// SiteChanged delivers an event whenever the result of Director.Site changes.
	SiteChanged <-chan event.TypedGenericEvent[netstate.Key]

	// watch adds a source to the running controller.
	watch func(source.TypedSource[netstate.Key]) error
	// complete is set while every VIP of the pool has a plan.
	complete bool
	// routes holds the results of Site.Reach that plans were computed from.
	routes map[netip.Addr]route
}

// route is a result of Site.Reach.
type route struct {
	plan.Reach
	known bool
}

const (
	// siteChangeDelay batches site changes. Every VIP that is added to the kernel causes one, and
	// those do not affect any plan.
	siteChangeDelay = 20 * time.Millisecond
	// poolRetryInterval is the delay before all keys are planned again while the DirectorPool is missing.
	poolRetryInterval = time.Second
	// maxRoutes is the number of routes above which unused ones, such as those of deleted pods, are dropped.
	maxRoutes = 4096
)

// These queue keys are not VIPs.
var (
	// allKeys plans every key, and then calls Programmer.Synced.
	allKeys = netstate.Key{}
	// siteKey plans the keys that a site change affects.
	siteKey = netstate.Key{Addr: netip.IPv6Unspecified()}
)

type keyQueue = workqueue.TypedRateLimitingInterface[netstate.Key]

// SetupWithManager registers the controller.
func (p *Planner) SetupWithManager(mgr manager.Manager) error {
	if p.Shared == nil {
		return errors.New("the planner has no shared state")
	}
	b := builder.TypedControllerManagedBy[netstate.Key](mgr).
		Named("plan").
		WithOptions(controller.TypedOptions[netstate.Key]{MaxConcurrentReconciles: 1}).
		WatchesRawSource(source.TypedChannel(p.SiteChanged, handler.TypedFuncs[netstate.Key, netstate.Key]{
			GenericFunc: func(_ context.Context, _ event.TypedGenericEvent[netstate.Key], queue keyQueue) {
				queue.AddAfter(siteKey, siteChangeDelay)
			},
		}))
	for _, from := range snapshot.Sources(p.Shared.cluster, mgr, p.enqueue) {
		b = b.WatchesRawSource(from)
	}
	c, err := b.Build(p)
	if err != nil {
		return fmt.Errorf("creating the planner: %w", err)
	}
	p.watch = c.Watch
	return nil
}

// enqueue queues the keys that a change affects.
func (p *Planner) enqueue(affected snapshot.Affected, queue keyQueue) {
	pool := p.Shared.plans.currentSite().Pool
	if affected.Pool != "" {
		if affected.Pool == pool {
			queue.Add(allKeys)
		}
		p.Shared.plans.queueStatuses(p.Shared.cluster.Servers.Names(func(name string) bool { return name == affected.Pool }))
	}
	// Nothing is queued until the site is known. The first site then plans all keys.
	for _, key := range affected.Keys.In(pool) {
		queue.Add(key)
	}
}

// Reconcile plans one key, or removes it if no accepted VirtualServer lists it.
func (p *Planner) Reconcile(ctx context.Context, key netstate.Key) (reconcile.Result, error) {
	switch key {
	case allKeys:
		return p.planAll(ctx, p.Director.Site())
	case siteKey:
		return p.planSiteChange(ctx)
	}
	site := p.Shared.plans.currentSite()
	if site.Pool == "" {
		site = p.Director.Site()
		p.Shared.plans.setSite(site)
	}
	if site.Pool == "" {
		return reconcile.Result{}, nil
	}
	_, err := p.plan(ctx, site, key)
	return reconcile.Result{}, err
}

// planAll plans the VIPs of the pool's VirtualServers, its gateways, and the keys that the director has.
func (p *Planner) planAll(ctx context.Context, site Site) (reconcile.Result, error) {
	p.Shared.plans.setSite(site)
	p.complete, p.routes = false, map[netip.Addr]route{}
	if site.Pool == "" {
		return reconcile.Result{}, nil
	}
	cluster := p.Shared.cluster
	// VirtualServers of a missing pool get no plan, but they need a status.
	p.Shared.plans.queueStatuses(cluster.Servers.Names(func(pool string) bool { return cluster.Pool(pool) == nil }))
	return p.planEach(ctx, site, slices.Concat(cluster.Servers.VIPs(site.Pool), plan.GatewayKeys(cluster.Pool(site.Pool)), p.Director.Keys()))
}

// planEach plans keys in address order. All other VIPs of the pool must have a current plan.
func (p *Planner) planEach(ctx context.Context, site Site, keys []netstate.Key) (reconcile.Result, error) {
	p.complete = false
	complete := true
	slices.SortFunc(keys, netstate.Key.Compare)
	for _, key := range slices.Compact(keys) {
		result, err := p.plan(ctx, site, key)
		if err != nil {
			return reconcile.Result{}, err
		}
		if result == poolMissing {
			return reconcile.Result{RequeueAfter: poolRetryInterval}, nil
		}
		complete = complete && result == planned
	}
	p.complete = complete
	if complete {
		// After this call, the director removes the VIPs that have no plan. It must therefore wait until every input
		// has synced, or a restart would take working VIPs down.
		p.Director.Synced(site.Pool)
	}
	return reconcile.Result{}, nil
}

// planSiteChange plans the keys that a change of the site affects.
func (p *Planner) planSiteChange(ctx context.Context) (reconcile.Result, error) {
	before, site := p.Shared.plans.currentSite(), p.Director.Site()
	if !p.complete || site.Node != before.Node || site.Pool != before.Pool || site.Placement != before.Placement ||
		site.Interface != before.Interface || site.Source != before.Source || site.NeedsMarks != before.NeedsMarks || p.directorLostPlans() {
		return p.planAll(ctx, site)
	}
	p.Shared.plans.setSite(site)
	keys := p.Shared.cluster.Servers.AffectedVIPs(site.Pool, changedAddresses(before.Reserved, site.Reserved))
	return p.planEach(ctx, site, slices.Concat(keys, p.rerouted(site), plan.GatewayKeys(p.Shared.cluster.Pool(site.Pool))))
}

// directorLostPlans reports whether the director lacks a planned VIP, which happens when it leaves
// the pool and joins it again.
func (p *Planner) directorLostPlans() bool {
	programmed := sets.New(p.Director.Keys()...)
	return len(p.Shared.plans.matching(func(key netstate.Key, stored *storedPlan) bool {
		return len(stored.desired.State.Services) > 0 && !programmed.Has(key)
	})) > 0
}

// changedAddresses returns the addresses that were added, removed or given another description.
func changedAddresses(a, b map[netip.Addr]string) []netip.Addr {
	var changed []netip.Addr
	for addr, description := range a {
		if b[addr] != description {
			changed = append(changed, addr)
		}
	}
	for addr := range b {
		if _, ok := a[addr]; !ok {
			changed = append(changed, addr)
		}
	}
	return changed
}

// rerouted returns the keys whose plans used a route that has changed.
func (p *Planner) rerouted(site Site) []netstate.Key {
	if site.Reach == nil {
		return nil
	}
	changed := map[netip.Addr]bool{}
	for addr, before := range p.routes {
		reach, known := site.Reach(addr)
		if current := (route{reach, known}); current != before {
			p.routes[addr], changed[addr] = current, true
		}
	}
	if len(p.routes) > maxRoutes {
		p.pruneRoutes()
	}
	if len(changed) == 0 {
		return nil
	}
	return p.Shared.plans.matching(func(_ netstate.Key, stored *storedPlan) bool {
		return slices.ContainsFunc(stored.routed, func(addr netip.Addr) bool { return changed[addr] })
	})
}

func (p *Planner) pruneRoutes() {
	used := map[netip.Addr]route{}
	p.Shared.plans.matching(func(_ netstate.Key, stored *storedPlan) bool {
		for _, addr := range stored.routed {
			used[addr] = p.routes[addr]
		}
		return false
	})
	p.routes = used
}

// progress is the result of planning one key.
type progress int

const (
	// planned means that the director has the plan.
	planned progress = iota
	// waiting means that workloads have not synced. All keys are planned once they have.
	waiting
	// poolMissing means that the DirectorPool does not exist.
	poolMissing
)

// plan passes the plan of a key to the director, unless an input is missing. Without a DirectorPool
// the VIP stays as it is, and the director's membership controller decides when to remove it.
func (p *Planner) plan(ctx context.Context, site Site, key netstate.Key) (progress, error) {
	s, missing, err := p.Shared.cluster.Snapshot(ctx, site, site.Pool, key)
	switch {
	case err != nil:
		return waiting, fmt.Errorf("reading the snapshot of %s: %w", key, err)
	case s.Pool == nil:
		return poolMissing, nil
	case missing != 0:
		p.complete = false
		// Pods and EndpointSlices are costly to cache, so they are watched only once a VirtualServer needs them. Until
		// they have synced, a plan would lack their real servers and remove those from the kernel.
		return waiting, p.watchWorkloads(missing)
	}
	result := storedPlan{versions: versionsOf(s.VirtualServers)}
	s.LocalNode.Reach = p.recordRoutes(site.Reach, &result.routed)
	result.desired, result.rejections = plan.For(s)
	result.egress = egress.AddReturns(&s, &result.desired)
	result.filtered = filteredNodes(s.Nodes, &result.desired)
	result.routed = slices.Clone(result.routed) // Drop the spare capacity, since the slice is retained.
	for _, rejection := range result.rejections {
		log.FromContext(ctx).V(1).Info("VirtualServer rejected", "virtualServer", rejection.VirtualServer, "reason", rejection.Reason)
	}
	before, _ := p.Shared.plans.get(key)
	// Store the plan first, so that the reporter finds it when the director signals the outcome.
	p.Shared.plans.set(key, result)
	if p.Shared.plans.blockers.update(key, result.desired) {
		p.Shared.plans.queueStatuses(p.Shared.cluster.Servers.Names(nil))
	}
	if result.desired.Empty() {
		p.Director.Remove(key)
	} else {
		p.Director.Program(result.desired)
	}
	p.Shared.plans.queueStatuses(namesOf(before.versions, result.versions))
	return planned, nil
}

// recordRoutes wraps reach. It stores each result in p.routes, and appends the address to routed.
func (p *Planner) recordRoutes(reach func(netip.Addr) (plan.Reach, bool), routed *[]netip.Addr) func(netip.Addr) (plan.Reach, bool) {
	if reach == nil {
		return nil
	}
	if p.routes == nil {
		p.routes = map[netip.Addr]route{}
	}
	return func(addr netip.Addr) (plan.Reach, bool) {
		found, known := reach(addr)
		p.routes[addr] = route{found, known}
		*routed = append(*routed, addr)
		return found, known
	}
}

// namesOf returns the distinct names in two lists.
func namesOf(a, b []version) []types.NamespacedName {
	names := make([]types.NamespacedName, 0, len(b))
	for _, v := range slices.Concat(a, b) {
		if !slices.Contains(names, v.name) {
			names = append(names, v.name)
		}
	}
	return names
}

// watchWorkloads starts watching the kinds that are needed for the first time, and plans all keys
// when one has synced.
func (p *Planner) watchWorkloads(kinds snapshot.Kinds) error {
	for _, kind := range p.Shared.cluster.Workloads.Request(kinds) {
		err := p.watch(source.TypedFunc[netstate.Key](func(ctx context.Context, queue keyQueue) error {
			go func() {
				err := p.Shared.cluster.Watch(ctx, kind, func(keys snapshot.Keys) { p.enqueue(snapshot.Affected{Keys: keys}, queue) })
				if err == nil {
					queue.Add(allKeys)
				} else if ctx.Err() == nil {
					log.FromContext(ctx).Error(err, "Failed to sync workloads")
				}
			}()
			return nil
		}))
		if err != nil {
			return fmt.Errorf("watching workloads: %w", err)
		}
	}
	return nil
}
