package plans

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// slowRoutes calls during in the first request for routes.
type slowRoutes struct {
	programmer.Kernel
	during func()
	routes map[netip.Addr]netip.Addr
}

func (k *slowRoutes) SetNodes(_ context.Context, routes map[netip.Addr]netip.Addr) error {
	if k.routes == nil {
		k.during()
	}
	k.routes = routes
	return nil
}

func TestPruningKeepsRouteOfPlanInProgress(t *testing.T) {
	kernel := &slowRoutes{}
	m := New(Config{Kernel: kernel, Persist: func() {}, Metrics: programmer.NewMetrics(prometheus.NewRegistry()), Log: slog.New(slog.DiscardHandler)})
	defer m.Health.Close()
	m.SetPool("default")
	var pruning sync.WaitGroup
	kernel.during = func() {
		pruning.Go(func() { m.PruneRoutes(t.Context()) })
		time.Sleep(50 * time.Millisecond)
	}
	node := netip.MustParseAddr("192.0.2.31")
	routes := map[netip.Addr]netip.Addr{netstate.DeliveryAddress(node): node}
	m.apply(plan.Desired{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.200")}, Nodes: routes})
	pruning.Wait()
	if !maps.Equal(kernel.routes, routes) {
		t.Errorf("routes = %v, want %v", kernel.routes, routes)
	}
}
