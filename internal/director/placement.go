package director

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/vipcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/report"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/reversepath"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// unplacedPollInterval is long, because most such ranges are routed and never get a link route.
const unplacedPollInterval = time.Minute

// runningLinks holds the function that stops each link, by interface.
type runningLinks map[string]func()

// retain stops all links except the named ones.
func (r runningLinks) retain(names ...string) {
	for name, stop := range r {
		if !slices.Contains(names, name) {
			stop()
			delete(r, name)
		}
	}
}

// runLinks chooses the announcement interfaces, and runs everything that depends on them until ctx ends.
func (s *session) runLinks(ctx context.Context) {
	running := runningLinks{}
	defer running.retain()
	// The interface may have changed, so both the guard and the relay must be programmed again. The relay waits while
	// the guard is outdated, so the guard is marked first.
	uplink.OutdateGuard(s.env)
	s.relay.Reset()
	for err := s.place(ctx, running); err != nil; err = s.place(ctx, running) {
		if ctx.Err() != nil {
			return
		}
		s.links.current.Store(nil)
		s.preparer.Record(kernel.Facts{}, err)
		s.awaitChange(ctx, err)
	}
	defer s.checks.Use(func(host netip.Addr) *vipcheck.Link { return s.links.named(s.env.View().Placement.LinkTo(host)).checks })()
	defer s.Plans.Hosts.UseLinks(func(host netip.Addr) string { return s.env.View().Placement.LinkTo(host) })()

	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.preparer.Run(ctx, s.env.View().Pool, s.links.updateNextHops) })
	wg.Go(func() { s.connSync.Run(ctx) })
	wg.Go(func() { s.Plans.Addresses.Run(ctx, s.links, s.elections.IsPoolAnswer) })
	wg.Go(func() { s.firewall.Run(ctx, s.links) })
	wg.Go(func() { s.reversePath.Run(ctx) })
	var err error
	for s.awaitChange(ctx, err) {
		if err = s.place(ctx, running); err != nil && ctx.Err() == nil {
			s.env.RetryLog.Warn("Failed to update the announcement interfaces; retrying", "error", err)
		}
	}
}

// awaitChange blocks until the placement may be out of date, or a failed attempt must be retried. It
// returns false if ctx has ended.
func (s *session) awaitChange(ctx context.Context, failure error) bool {
	// No event reports the link route of an unnumbered network, so a pool that may use one is polled.
	var retry <-chan time.Time
	switch view := s.env.View(); {
	case failure != nil, len(view.Placement.Secondary.Unnumbered()) > 0:
		retry = time.After(uplink.RetryInterval)
	case view.Placement.HasUnplacedRange():
		retry = time.After(unplacedPollInterval)
	}
	select {
	case <-ctx.Done():
	case <-retry:
	case <-s.links.outdated:
		s.Urgent.Wait(ctx)
	}
	return ctx.Err() == nil
}

// siteChanged reports a change of the node's addresses or routes.
func (s *session) siteChanged() {
	s.links.outdated.Notify()
	s.preparer.Recheck()
	s.cfg.Listener.SiteChanged()
}

// place brings the placement up to date. If that takes another primary, it restarts runLinks instead.
func (s *session) place(ctx context.Context, running runningLinks) error {
	view, first := s.env.View(), len(running) == 0
	primary := view.Placement.Primary
	if first || !slices.Equal(view.Pool.Within, view.Placement.Within) {
		chosen, err := uplink.Choose(ctx, s.cfg.Kernel, view.Pool)
		if !first && chosen != primary {
			s.relink.Notify()
			return nil
		}
		if err != nil {
			return err
		}
		primary = chosen
	}
	networks, err := s.cfg.Kernel.Networks(ctx)
	if err != nil {
		return fmt.Errorf("listing the node's networks: %w", err)
	}
	if next := uplink.Place(view.Pool, primary, networks, view.Placement); first || next != view.Placement {
		return s.applyPlacement(ctx, next, running)
	}
	return nil
}

// applyPlacement starts and stops links as a placement requires. The others keep running.
func (s *session) applyPlacement(ctx context.Context, p *netstate.Placement, running runningLinks) (err error) {
	names := append([]string{p.Primary}, p.Secondary.Links()...)
	links := make([]link, len(names))
	for i, name := range names {
		if running[name] != nil {
			links[i] = s.links.named(name)
		} else if links[i], err = s.newLink(name); err != nil {
			return err
		}
		links[i].announcer.MarkRouters(p.Gateways)
	}
	running.retain(names...)
	s.links.current.Store(&links)
	s.vips.Place(p)
	uplink.SetPlacement(s.env, p)
	for i, l := range links {
		if running[l.name] == nil {
			running[l.name] = s.startLink(ctx, l, i == 0)
		}
	}
	s.preparer.Recheck()
	s.evaluate.Notify()
	s.cfg.Listener.SiteChanged()
	s.cfg.Listener.StatusChanged(netstate.Key{})
	return nil
}

// updateFaults publishes the faults of the secondary networks and of the address families.
func (s *session) updateFaults() {
	view := s.env.View()
	faults := uplink.Faults(view, s.peers.Snapshot().List, s.links.silence, s.Plans.Keys)
	if refused := s.cfg.Network.RefusedRoutes; refused != nil {
		faults = append(faults, uplink.FamilyFaults(refused())...)
	}
	if slices.Equal(faults, view.Faults) {
		return
	}
	s.env.Update(func(v *state.View) { v.Faults = faults })
	for _, fault := range faults {
		if !slices.Contains(view.Faults, fault) {
			s.cfg.Log.Warn("A network has a problem", "network", fault.Network, "problem", fault.Message)
		}
	}
	s.cfg.Listener.StatusChanged(netstate.Key{})
	for _, key := range s.Plans.Keys() {
		if view.FaultOf(key.Addr) != s.env.View().FaultOf(key.Addr) {
			s.cfg.Listener.StatusChanged(key)
		}
	}
}

// Location describes where a VIP or gateway is announced.
type Location struct {
	// Note is set if the address is not on a network of its interface.
	Note  string
	Fault state.Fault
	// Unreachable is why clients cannot reach the address while this director is active.
	Unreachable conditions.Failure
	// Filtered is the address's traffic that a reverse path filter on the node drops.
	Filtered reversepath.Filtered
}

// Locate returns the Location of an address, or the zero value without a pool.
func (d *Director) Locate(vip netip.Addr) Location {
	s := d.current()
	if s == nil {
		return Location{}
	}
	view := s.env.View()
	desired, _ := d.Plans.Plan(netstate.Key{Addr: vip})
	at := Location{Fault: view.FaultOf(vip), Unreachable: report.Unreachable(view, s.bgpRoutes.Status(), vip, desired.RackNetwork)}
	at.Filtered = s.reversePath.Of(vip)
	if !view.Routed(vip) {
		at.Note = uplink.Misplaced(view.Placement, vip)
	}
	return at
}
