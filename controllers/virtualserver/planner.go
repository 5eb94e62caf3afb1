// Package virtualserver turns VirtualServers into the plans of a director, and
// what became of them into their status.
package virtualserver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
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
)

// Programmer is the director that carries plans out.
type Programmer interface {
	// Site returns what plans need to know of the node, as it is now.
	Site() Site
	// Program makes the plan of a key the one to bring about.
	Program(plan.Desired)
	// Remove says that no VirtualServer names the key any more; the director
	// makes sure of that before it takes it out of service.
	Remove(netstate.Key)
	// Served lists the keys that the director serves or has adopted.
	Served() []netstate.Key
	// Synced says that every key that the API knows of the pool has been handed
	// over by Program since the director joined it.
	Synced(pool string)
}

// Planner makes the plan of each VIP of the director's pool.
type Planner struct {
	// Live asks the API server at each call.
	Live     client.Reader
	Director Programmer
	// Workloads are those of the reporter.
	Workloads *Workloads
	// SiteChanged has an event whenever Site returns something new.
	SiteChanged <-chan event.TypedGenericEvent[netstate.Key]

	// watch adds a source of keys to the planner while it runs.
	watch func(source.TypedSource[netstate.Key]) error
	// complete says that all keys have been handed over, and nothing was lacking.
	complete bool
	// reached is what plans were told of how the node gets to addresses.
	reached map[netip.Addr]reached
}

// reached is what Site.Reach returns.
type reached struct {
	plan.Reach
	known bool
}

// siteGather is how long changes of the site are gathered: each VIP that the kernel gets
// is one, and changes nothing for plans.
const siteGather = 20 * time.Millisecond

// SetupWithManager starts the planner with the manager.
func (p *Planner) SetupWithManager(mgr manager.Manager) error {
	if p.Workloads == nil {
		return errors.New("the planner has no Workloads")
	}
	making := builder.TypedControllerManagedBy[netstate.Key](mgr).
		Named("plan").
		WithOptions(controller.TypedOptions[netstate.Key]{MaxConcurrentReconciles: 1}).
		WatchesRawSource(source.TypedChannel(p.SiteChanged, handler.TypedFuncs[netstate.Key, netstate.Key]{
			GenericFunc: func(_ context.Context, _ event.TypedGenericEvent[netstate.Key], queue workqueue.TypedRateLimitingInterface[netstate.Key]) {
				queue.AddAfter(moved, siteGather)
			},
		}))
	for _, from := range snapshot.Sources(p.Workloads.cluster, mgr, p.touched) {
		making = making.WatchesRawSource(from)
	}
	running, err := making.Build(p)
	if err != nil {
		return fmt.Errorf("making the planner: %w", err)
	}
	p.watch = running.Watch
	return nil
}

// touched has planned anew what a change touches.
func (p *Planner) touched(_ context.Context, by snapshot.Touched, queue workqueue.TypedRateLimitingInterface[netstate.Key]) {
	pool := p.Workloads.plans.current().Pool
	if by.Pool != "" && by.Pool == pool {
		queue.Add(synced)
	}
	if by.Pool != "" {
		p.Workloads.plans.tell(p.Workloads.cluster.InPool(by.Pool))
	}
	// Before the first site is known nothing is planned, and then everything.
	for _, key := range by.Keys.In(pool) {
		queue.Add(key)
	}
}

// The keys of no VIP. The turn of synced plans all keys, and says that they have been
// planned; that of moved does so if the site has changed in a way that touches all of them.
var (
	synced = netstate.Key{}
	moved  = netstate.Key{Addr: netip.IPv6Unspecified()}
)

// poolPatience is how soon all keys are planned again while there is no
// DirectorPool.
const poolPatience = time.Second

// Reconcile plans one key, or takes it out of service if nothing names it.
func (p *Planner) Reconcile(ctx context.Context, key netstate.Key) (reconcile.Result, error) {
	switch key {
	case synced:
		return p.planAll(ctx, p.Director.Site())
	case moved:
		return p.move(ctx)
	}
	site := p.Workloads.plans.current()
	if site.Pool == "" {
		site = p.Director.Site()
		p.Workloads.plans.begin(site)
	}
	if site.Pool == "" {
		return reconcile.Result{}, nil
	}
	_, err := p.plan(ctx, site, key)
	return reconcile.Result{}, err
}

// planAll plans every key that the API knows of the pool, and every key that the
// director has.
func (p *Planner) planAll(ctx context.Context, site Site) (reconcile.Result, error) {
	p.Workloads.plans.begin(site)
	p.complete, p.reached = false, map[netip.Addr]reached{}
	if site.Pool == "" {
		return reconcile.Result{}, nil
	}
	keys := p.Workloads.cluster.Wanted(site.Pool)
	for _, key := range p.Director.Served() {
		keys[key] = struct{}{}
	}
	// Nobody plans what names no pool that there is, and it is told so nevertheless.
	p.Workloads.plans.tell(p.Workloads.cluster.WithoutPool())
	return p.planEach(ctx, site, sortedKeys(keys))
}

// planEach plans the keys, after which all of the pool have been planned.
func (p *Planner) planEach(ctx context.Context, site Site, keys []netstate.Key) (reconcile.Result, error) {
	p.complete = false
	complete := true
	for _, key := range keys {
		result, err := p.plan(ctx, site, key)
		if err != nil {
			return reconcile.Result{}, err
		}
		if result == poolMissing {
			return reconcile.Result{RequeueAfter: poolPatience}, nil
		}
		complete = complete && result == handedOver
	}
	if p.complete = complete; complete {
		p.Director.Synced(site.Pool)
	}
	return reconcile.Result{}, nil
}

// move plans what a change of the site touches.
func (p *Planner) move(ctx context.Context) (reconcile.Result, error) {
	before, site := p.Workloads.plans.current(), p.Director.Site()
	if !p.complete || site.Node != before.Node || site.Pool != before.Pool ||
		site.Interface != before.Interface || site.Source != before.Source || site.NeedsMarks != before.NeedsMarks || p.forgotten() {
		return p.planAll(ctx, site)
	}
	p.Workloads.plans.begin(site)
	keys := p.Workloads.cluster.Naming(site.Pool, changedIn(before.Reserved, site.Reserved))
	for _, key := range p.rerouted(site) {
		keys[key] = struct{}{}
	}
	return p.planEach(ctx, site, sortedKeys(keys))
}

// forgotten says whether the director does not have all that was handed over: it left the
// pool meanwhile, and joined it again.
func (p *Planner) forgotten() bool {
	served := map[netstate.Key]struct{}{}
	for _, key := range p.Director.Served() {
		served[key] = struct{}{}
	}
	return len(p.Workloads.plans.matching(func(key netstate.Key, of *made) bool {
		_, there := served[key]
		return len(of.desired.State.Services) > 0 && !there
	})) > 0
}

// changedIn returns the addresses that are in one of the maps alone, or stand for something
// else there.
func changedIn(a, b map[netip.Addr]string) []netip.Addr {
	var changed []netip.Addr
	for addr, what := range a {
		if b[addr] != what {
			changed = append(changed, addr)
		}
	}
	for addr := range b {
		if _, known := a[addr]; !known {
			changed = append(changed, addr)
		}
	}
	return changed
}

// rerouted returns the keys whose plans asked how the node gets to an address, and were
// told something else than is true now.
func (p *Planner) rerouted(site Site) []netstate.Key {
	if site.Reach == nil {
		return nil
	}
	changed := map[netip.Addr]bool{}
	for addr, before := range p.reached {
		reach, known := site.Reach(addr)
		if now := (reached{reach, known}); now != before {
			p.reached[addr], changed[addr] = now, true
		}
	}
	if len(p.reached) > manyReached {
		p.forgetReached()
	}
	if len(changed) == 0 {
		return nil
	}
	return p.Workloads.plans.matching(func(_ netstate.Key, of *made) bool {
		return slices.ContainsFunc(of.asked, func(addr netip.Addr) bool { return changed[addr] })
	})
}

// manyReached is how many answers are remembered before those are forgotten that no plan
// depends on any more: pods come and go.
const manyReached = 4096

func (p *Planner) forgetReached() {
	asked := map[netip.Addr]reached{}
	p.Workloads.plans.matching(func(_ netstate.Key, of *made) bool {
		for _, addr := range of.asked {
			asked[addr] = p.reached[addr]
		}
		return false
	})
	p.reached = asked
}

// progress is how far the planning of a key got.
type progress int

const (
	// handedOver: the director has the plan.
	handedOver progress = iota
	// waiting: what the plan depends on is not there yet. All keys are planned
	// when it is.
	waiting
	// poolMissing: there is no DirectorPool.
	poolMissing
)

// plan hands the plan of a key to the director. It does not while there is no
// DirectorPool (what is served stays for a while then, and the director's
// membership decides), nor while not all is known that the plan depends on.
func (p *Planner) plan(ctx context.Context, site Site, key netstate.Key) (progress, error) {
	s, lacking, err := p.Workloads.cluster.Of(ctx, site, site.Pool, key)
	switch {
	case err != nil:
		return waiting, fmt.Errorf("reading what the plan of %s depends on: %w", key, err)
	case s.Pool == nil:
		return poolMissing, nil
	case lacking != 0:
		p.complete = false
		return waiting, p.ask(lacking)
	}
	now := made{of: versions(s.VirtualServers)}
	s.Reach = p.remembering(site.Reach, &now.asked)
	now.desired, now.rejections = plan.For(s)
	now.asked = slices.Clone(now.asked) // It is kept, and has grown beyond its length.
	for _, rejection := range now.rejections {
		log.FromContext(ctx).V(1).Info("Refused", "virtualServer", rejection.VirtualServer, "reason", rejection.Reason)
	}
	before, _ := p.Workloads.plans.of(key)
	// Whoever is told of the outcome finds the plan that it is of.
	p.Workloads.plans.keep(key, now)
	if len(now.desired.State.Services) == 0 {
		p.Director.Remove(key)
	} else {
		p.Director.Program(now.desired)
	}
	p.Workloads.plans.tell(namesOf(before.of, now.of))
	return handedOver, nil
}

// remembering notes of which addresses it is asked how the node gets there, and the answers.
func (p *Planner) remembering(reach func(netip.Addr) (plan.Reach, bool), asked *[]netip.Addr) func(netip.Addr) (plan.Reach, bool) {
	if reach == nil {
		return nil
	}
	if p.reached == nil {
		p.reached = map[netip.Addr]reached{}
	}
	return func(addr netip.Addr) (plan.Reach, bool) {
		found, known := reach(addr)
		p.reached[addr] = reached{found, known}
		*asked = append(*asked, addr)
		return found, known
	}
}

// namesOf returns the VirtualServers of both lists, each once.
func namesOf(a, b []version) []types.NamespacedName {
	names := make([]types.NamespacedName, 0, len(b))
	for _, v := range slices.Concat(a, b) {
		if !slices.Contains(names, v.name) {
			names = append(names, v.name)
		}
	}
	return names
}

// ask begins to watch the kinds that nobody needed until now.
func (p *Planner) ask(needed snapshot.Kinds) error {
	for _, kind := range p.Workloads.cluster.Ask(needed) {
		if err := p.watch(p.source(kind)); err != nil {
			return fmt.Errorf("watching what real servers are found by: %w", err)
		}
	}
	return nil
}

// source watches a kind that Workloads did not have, and has everything planned
// when all of it is there.
func (p *Planner) source(kind snapshot.Kinds) source.TypedSource[netstate.Key] {
	return source.TypedFunc[netstate.Key](func(ctx context.Context, queue workqueue.TypedRateLimitingInterface[netstate.Key]) error {
		go func() {
			err := p.Workloads.cluster.Fill(ctx, kind, func(keys snapshot.Keys) { p.touched(ctx, snapshot.Touched{Keys: keys}, queue) })
			if err == nil {
				queue.Add(synced)
			} else if ctx.Err() == nil {
				log.FromContext(ctx).Error(err, "Reading what real servers are found by")
			}
		}()
		return nil
	})
}
