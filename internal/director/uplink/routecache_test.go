package uplink

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// router is a RouteKernel whose routes can change.
type router struct {
	mu      sync.Mutex
	routes  map[netip.Addr]routetable.Reach
	broken  error
	stuck   bool
	lookups int
	watches []chan struct{}
}

func (r *router) Reach(ctx context.Context, addr netip.Addr) (routetable.Reach, error) {
	r.mu.Lock()
	r.lookups++
	reach, broken, stuck := r.routes[addr], r.broken, r.stuck
	r.mu.Unlock()
	if stuck {
		<-ctx.Done()
		return routetable.Reach{}, ctx.Err()
	}
	return reach, broken
}

func (r *router) WatchRoutes(context.Context) (<-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	watch := make(chan struct{}, 1)
	r.watches = append(r.watches, watch)
	return watch, nil
}

// set changes a route and notifies the watch.
func (r *router) set(addr netip.Addr, reach routetable.Reach) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.routes[addr] = reach
	r.watches[len(r.watches)-1] <- struct{}{}
}

func (r *router) lookupCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lookups
}

// startCache runs a RouteCache. The returned function counts the calls of its callback.
func startCache(t *testing.T) (*router, *RouteCache, func() int) {
	t.Helper()
	r := &router{routes: map[netip.Addr]routetable.Reach{}}
	var mu sync.Mutex
	callbacks := 0
	cache := NewRouteCache(r, func() { mu.Lock(); defer mu.Unlock(); callbacks++ }, slog.New(slog.DiscardHandler))
	ctx, end := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { cache.Run(ctx); close(done) }()
	t.Cleanup(func() { end(); <-done })
	synctest.Wait()
	return r, cache, func() int { mu.Lock(); defer mu.Unlock(); return callbacks }
}

var (
	podAddr, farAddr = netip.MustParseAddr("10.244.0.5"), netip.MustParseAddr("10.1.2.3")
	byVeth           = routetable.Reach{Link: "veth-pod"}
	byGateway        = routetable.Reach{Link: "eth0", Gateway: netip.MustParseAddr("192.168.11.1")}
)

func TestRouteIsCachedUntilItChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		r.routes[podAddr], r.routes[farAddr] = byVeth, byGateway
		for range 3 {
			if got, ok := cache.Lookup(podAddr); !ok || got != plan.Reach(byVeth) {
				t.Fatalf("Lookup() = %+v, %t", got, ok)
			}
			cache.Lookup(farAddr)
		}
		if r.lookupCount() != 2 {
			t.Errorf("looked up %d times, want 2", r.lookupCount())
		}
		// This route is not in the cache.
		r.set(netip.MustParseAddr("10.9.9.9"), byVeth)
		statetest.Advance(time.Second)
		if callbacks() != 0 {
			t.Error("an irrelevant change was reported")
		}
		r.set(podAddr, byGateway)
		statetest.Advance(time.Second)
		if got, ok := cache.Lookup(podAddr); !ok || got != plan.Reach(byGateway) || callbacks() != 1 {
			t.Errorf("after the change Lookup() = %+v, %t with %d callbacks", got, ok, callbacks())
		}
	})
}

func TestNewWatchCatchesMissedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		r.routes[podAddr] = byVeth
		cache.Lookup(podAddr)
		r.mu.Lock()
		close(r.watches[0])
		r.routes[podAddr] = routetable.Reach{}
		r.mu.Unlock()
		statetest.Advance(2 * time.Second)
		if got, ok := cache.Lookup(podAddr); !ok || got != (plan.Reach{}) || callbacks() != 1 {
			t.Errorf("Lookup() = %+v, %t with %d callbacks", got, ok, callbacks())
		}
	})
}

func TestStuckKernelDoesNotBlockPlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		r.stuck = true
		begun := time.Now()
		for i := range 1000 {
			if _, ok := cache.Lookup(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})); ok {
				t.Fatal("a lookup succeeded")
			}
		}
		if took := time.Since(begun); took > lookupTimeout {
			t.Errorf("a thousand lookups took %s", took)
		}
		r.mu.Lock()
		r.stuck = false
		r.routes[podAddr] = byVeth
		r.mu.Unlock()
		statetest.Advance(lookupBackoff + time.Second)
		if callbacks() != 1 {
			t.Errorf("%d callbacks, want 1", callbacks())
		}
		if got, ok := cache.Lookup(podAddr); !ok || got.Link != "veth-pod" {
			t.Errorf("Lookup() = %+v, %t", got, ok)
		}
	})
}

// A kernel that is busy with a thousand addresses would otherwise cause repeated replanning.
func TestFailedRefreshKeepsCachedRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		r.routes[podAddr] = byVeth
		cache.Lookup(podAddr)
		r.mu.Lock()
		r.broken = errors.New("no memory")
		r.mu.Unlock()
		r.set(podAddr, byGateway)
		statetest.Advance(time.Second)
		if got, ok := cache.Lookup(podAddr); !ok || got != plan.Reach(byVeth) || callbacks() != 0 {
			t.Errorf("Lookup() = %+v, %t with %d callbacks", got, ok, callbacks())
		}
		r.mu.Lock()
		r.broken = nil
		r.mu.Unlock()
		statetest.Advance(lookupBackoff)
		if got, ok := cache.Lookup(podAddr); !ok || got != plan.Reach(byGateway) || callbacks() != 1 {
			t.Errorf("after the recovery Lookup() = %+v, %t with %d callbacks", got, ok, callbacks())
		}
	})
}

func TestOversizedCacheIsEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		for i := range maxCachedRoutes + 1 {
			cache.Lookup(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}))
		}
		r.set(podAddr, byVeth)
		statetest.Advance(time.Second)
		cache.mu.Lock()
		defer cache.mu.Unlock()
		if len(cache.routes) > 0 || callbacks() != 1 {
			t.Errorf("%d cached routes, %d callbacks", len(cache.routes), callbacks())
		}
	})
}

func TestRoutesThatPlansNeedAreNotDroppedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cache, callbacks := startCache(t)
		for range 3 {
			for i := range maxCachedRoutes + 1 {
				cache.Lookup(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}))
			}
			r.set(podAddr, byVeth)
			statetest.Advance(time.Second)
		}
		if got := callbacks(); got != 1 {
			t.Errorf("%d callbacks, want 1", got)
		}
	})
}
