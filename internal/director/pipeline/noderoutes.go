package pipeline

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"
)

// routeTimeout bounds the programming of one plan's routes.
const routeTimeout = 5 * time.Second

// RoutesKernel programs the routes to nodes.
type RoutesKernel interface {
	// SetNodes routes each delivery address to its node's address.
	SetNodes(context.Context, map[netip.Addr]netip.Addr) error
	// AddNodes is like SetNodes, but keeps all other routes, including those of the previous process.
	AddNodes(context.Context, map[netip.Addr]netip.Addr) error
}

// nodeRoutes maintains the routes to the nodes that forward to pods. A route is added before any
// destination uses it, and removed late.
type nodeRoutes struct {
	kernel RoutesKernel
	log    *slog.Logger

	mu     sync.Mutex
	routes map[netip.Addr]netip.Addr
	// pruned is false while routes of the previous process may remain.
	pruned bool
}

func (r *nodeRoutes) add(routes map[netip.Addr]netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	missing := false
	for delivery, node := range routes {
		missing = missing || r.routes[delivery] != node
	}
	if !missing {
		return
	}
	all := map[netip.Addr]netip.Addr{}
	maps.Copy(all, r.routes)
	maps.Copy(all, routes)
	ctx, cancel := context.WithTimeout(context.Background(), routeTimeout)
	defer cancel()
	r.apply(ctx, r.kernel.AddNodes, all)
}

func (r *nodeRoutes) replace(ctx context.Context, routes map[netip.Addr]netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.pruned || !maps.Equal(r.routes, routes) {
		r.pruned = true
		r.apply(ctx, r.kernel.SetNodes, routes)
	}
}

// forget makes the next plans add their routes again.
func (r *nodeRoutes) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.routes, r.pruned = nil, false
}

type routeWriter func(context.Context, map[netip.Addr]netip.Addr) error

// apply programs the routes. The next preparation of the node repairs a failure. The caller holds mu.
func (r *nodeRoutes) apply(ctx context.Context, program routeWriter, routes map[netip.Addr]netip.Addr) {
	r.routes = routes
	if err := program(ctx, routes); err != nil && ctx.Err() == nil {
		r.log.Error("Failed to program the routes to the nodes of real servers", "error", err)
	}
}
