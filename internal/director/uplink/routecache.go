package uplink

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// lookupTimeout bounds a lookup that a plan waits for.
	lookupTimeout = 200 * time.Millisecond
	// refreshTimeout bounds a lookup in the background.
	refreshTimeout = 2 * time.Second
	// lookupBackoff suspends lookups after a failure, so that a thousand real servers do not time
	// out one after another.
	lookupBackoff = 5 * time.Second
	// routeDebounce batches route changes: a node that starts ten pods causes one round of planning.
	routeDebounce = 500 * time.Millisecond
	// maxCachedRoutes is the size above which a refresh empties the cache, which otherwise grows
	// as pods come and go. If the plans need more, the cache may grow to twice that.
	maxCachedRoutes = 4096
)

// RouteKernel reads the routing table.
type RouteKernel interface {
	// Reach looks up the route to an address.
	Reach(context.Context, netip.Addr) (routetable.Reach, error)
	// WatchRoutes sends a value after each change that may affect a lookup.
	WatchRoutes(context.Context) (<-chan struct{}, error)
}

// RouteCache caches the routes to real servers. It is safe for concurrent use.
type RouteCache struct {
	kernel  RouteKernel
	changed func()
	log     *slog.Logger
	// failed is notified when a lookup has failed.
	failed wakeup.Signal

	mu     sync.Mutex
	routes map[netip.Addr]plan.Reach
	// limit is the current maximum of routes. It is 0 while the plans fill an emptied cache.
	limit int
	// generation counts refreshes. A lookup that overlaps one is not cached.
	generation     int
	suspendedUntil time.Time
}

// NewRouteCache returns an empty cache. It calls changed when an earlier result is out of date.
func NewRouteCache(k RouteKernel, changed func(), log *slog.Logger) *RouteCache {
	return &RouteCache{
		kernel: k, changed: changed, log: log, failed: wakeup.NewSignal(),
		routes: map[netip.Addr]plan.Reach{}, limit: maxCachedRoutes,
	}
}

// Lookup returns the route to an address, or false if it is currently unknown. It blocks for at
// most 200 ms.
func (c *RouteCache) Lookup(addr netip.Addr) (plan.Reach, bool) {
	c.mu.Lock()
	cached, ok := c.routes[addr]
	generation, suspended := c.generation, time.Now().Before(c.suspendedUntil)
	c.mu.Unlock()
	if ok || suspended {
		return cached, ok
	}
	reach, err := c.query(context.Background(), addr, lookupTimeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.log.Error("Failed to look up the route to a real server; assuming that it is adjacent", "address", addr, "error", err)
		c.suspendedUntil = time.Now().Add(lookupBackoff)
		c.failed.Notify()
		return plan.Reach{}, false
	}
	if c.generation == generation {
		c.routes[addr] = reach
	}
	return reach, true
}

func (c *RouteCache) query(ctx context.Context, addr netip.Addr, timeout time.Duration) (plan.Reach, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reach, err := c.kernel.Reach(ctx, addr)
	return plan.Reach(reach), err
}

// Run refreshes the cache after route changes until ctx ends.
func (c *RouteCache) Run(ctx context.Context) {
	for ctx.Err() == nil {
		changes, err := c.kernel.WatchRoutes(ctx)
		if err != nil {
			c.log.Error("Failed to watch routes", "error", err)
		}
		// The first refresh catches changes from before the watch.
		for watching := err == nil; watching && ctx.Err() == nil; {
			if c.refresh(ctx) {
				watching = c.wait(ctx, changes)
			} else {
				wakeup.Sleep(ctx, lookupBackoff)
			}
		}
		wakeup.Sleep(ctx, rewatchDelay)
	}
}

// wait blocks until a refresh is due. It returns false if the watch or ctx has ended.
func (c *RouteCache) wait(ctx context.Context, changes <-chan struct{}) bool {
	select {
	case <-ctx.Done():
		return false
	case _, open := <-changes:
		return open && wakeup.Sleep(ctx, routeDebounce)
	case <-c.failed:
		if wakeup.Sleep(ctx, lookupBackoff) {
			c.changed()
		}
		return true
	}
}

// refresh looks up all cached addresses again. It returns false if a lookup failed, in which case
// the remaining entries keep their values.
func (c *RouteCache) refresh(ctx context.Context) bool {
	c.mu.Lock()
	c.generation++
	if c.limit == 0 {
		c.limit = max(maxCachedRoutes, 2*len(c.routes))
	}
	if len(c.routes) > c.limit {
		c.limit = 0
		c.routes = map[netip.Addr]plan.Reach{}
		c.mu.Unlock()
		c.changed()
		return true
	}
	before := maps.Clone(c.routes)
	c.mu.Unlock()
	updates, complete := map[netip.Addr]plan.Reach{}, true
	for addr, cached := range before {
		reach, err := c.query(ctx, addr, refreshTimeout)
		if ctx.Err() != nil {
			return true
		}
		if err != nil {
			c.log.Warn("Failed to refresh the routes to real servers; retrying", "address", addr, "error", err)
			complete = false
			break
		}
		if reach != cached {
			updates[addr] = reach
		}
	}
	if len(updates) > 0 {
		c.mu.Lock()
		maps.Copy(c.routes, updates)
		c.mu.Unlock()
		c.changed()
	}
	return complete
}
