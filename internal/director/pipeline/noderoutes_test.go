package pipeline

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// slowRoutes calls during while it adds routes.
type slowRoutes struct {
	programmer.Kernel
	during func()
	routes map[netip.Addr]netip.Addr
}

func (k *slowRoutes) SetNodes(_ context.Context, routes map[netip.Addr]netip.Addr) error {
	k.routes = routes
	return nil
}

func (k *slowRoutes) AddNodes(_ context.Context, routes map[netip.Addr]netip.Addr) error {
	k.during()
	maps.Copy(k.routes, routes)
	return nil
}

func TestFirstPlanKeepsRoutesOfPreviousProcess(t *testing.T) {
	old, added := netip.MustParseAddr("2001:db8::31"), netip.MustParseAddr("192.0.2.31")
	kernel := &slowRoutes{during: func() {}, routes: map[netip.Addr]netip.Addr{netstate.DeliveryAddress(old): old}}
	routes := nodeRoutes{kernel: kernel}
	planned := map[netip.Addr]netip.Addr{netstate.DeliveryAddress(added): added}
	routes.add(planned)
	if len(kernel.routes) != 2 {
		t.Errorf("routes after the first plan = %v, want both", kernel.routes)
	}
	routes.replace(t.Context(), planned)
	if !maps.Equal(kernel.routes, planned) {
		t.Errorf("routes after pruning = %v, want %v", kernel.routes, planned)
	}
}

func TestPruningKeepsRouteOfPlanInProgress(t *testing.T) {
	kernel := &slowRoutes{routes: map[netip.Addr]netip.Addr{}}
	m := newManager(kernel)
	defer m.Health.Close()
	m.SetPool("default")
	var pruning sync.WaitGroup
	kernel.during = func() {
		pruning.Go(func() { m.PruneRoutes(t.Context()) })
		time.Sleep(50 * time.Millisecond)
	}
	node := netip.MustParseAddr("192.0.2.31")
	routes := map[netip.Addr]netip.Addr{netstate.DeliveryAddress(node): node}
	m.AddressFree(plan.Desired{Stored: plan.Stored{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.200")}, Nodes: routes}})
	pruning.Wait()
	if !maps.Equal(kernel.routes, routes) {
		t.Errorf("routes = %v, want %v", kernel.routes, routes)
	}
}

// The node's cleanup deletes the routes. A late plan can still arrive before it.
func TestRoutesReturnWithThePool(t *testing.T) {
	kernel := &slowRoutes{during: func() {}, routes: map[netip.Addr]netip.Addr{}}
	m := newManager(kernel)
	defer m.Health.Close()
	node := netip.MustParseAddr("192.0.2.31")
	routes := map[netip.Addr]netip.Addr{netstate.DeliveryAddress(node): node}
	desired := plan.Desired{Stored: plan.Stored{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.200")}, Nodes: routes}}
	for range 2 {
		m.SetPool("default")
		m.AddressFree(desired)
		if !maps.Equal(kernel.routes, routes) {
			t.Errorf("routes = %v, want %v", kernel.routes, routes)
		}
		m.SetPool("")
		m.Reset()
		m.AddressFree(desired)
		clear(kernel.routes)
	}
}

// idleDirector implements what a Manager calls while its worker does not run.
type idleDirector struct {
	Director
	Cluster
}

func (idleDirector) PlansChanged() {}

func newManager(kernel Kernel) *Manager {
	return New(Config{Kernel: kernel, Director: idleDirector{}, Cluster: idleDirector{}, Log: slog.New(slog.DiscardHandler)})
}
