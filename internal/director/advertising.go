package director

import (
	"context"
	"net/netip"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Advertiser makes clients find VIPs at this director: by ARP and neighbour discovery,
// or by a routing protocol. It is told changes only, and none of its methods but Run
// waits for the network.
type Advertiser interface {
	// Run advertises until ctx ends.
	Run(ctx context.Context) error
	// Advertise has clients send to this director for the VIPs.
	Advertise(vips ...netip.Addr)
	// Hold makes this director a standby for the VIPs. When it returns, nothing says any
	// more that they are here.
	Hold(vips ...netip.Addr)
	// Drop does the same for VIPs that are not served any more.
	Drop(vips ...netip.Addr)
}

// advertising knows which VIPs are in the kernel, and has those advertised whose group
// this director is active for.
type advertising struct {
	// served says whether a VIP is in the kernel and may be advertised.
	served func(netstate.Key) bool
	// began and ended are told, without a lock held, which VIPs are advertised from now
	// on, and which are not because they are served no more. Began is told of none when a
	// whole group is.
	began, ended func(vips []netip.Addr)

	mu sync.Mutex
	// to is nil while there is no interface to advertise on.
	to     Advertiser
	groups []advertisedGroup
}

// advertisedGroup is what advertising knows of a group.
type advertisedGroup struct {
	active bool
	vips   map[netip.Addr]struct{}
	// one is one of them, the same for as long as it is served; the zero Addr if there is none.
	one netip.Addr
}

func newAdvertising(groups int, served func(netstate.Key) bool, began, ended func([]netip.Addr)) *advertising {
	a := &advertising{served: served, began: began, ended: ended, groups: make([]advertisedGroup, groups)}
	for i := range a.groups {
		a.groups[i].vips = map[netip.Addr]struct{}{}
	}
	return a
}

func (a *advertising) groupOf(vip netip.Addr) *advertisedGroup {
	return &a.groups[election.GroupOf(vip, len(a.groups))]
}

// look looks at VIPs that may have come into the kernel, or be served no more.
func (a *advertising) look(keys ...netstate.Key) {
	var began, ended []netip.Addr
	a.mu.Lock()
	for _, key := range keys {
		if !key.Addr.IsValid() {
			continue
		}
		g := a.groupOf(key.Addr)
		_, before := g.vips[key.Addr]
		switch now := a.served(key); {
		case now && !before:
			g.add(key.Addr)
			if g.active && a.to != nil {
				began = append(began, key.Addr)
			}
			a.tell(g.active, key.Addr)
		case before && !now:
			g.remove(key.Addr)
			if a.to != nil {
				a.to.Drop(key.Addr)
			}
			if g.active && a.to != nil {
				ended = append(ended, key.Addr)
			}
		}
	}
	a.mu.Unlock()
	a.report(began, ended)
}

// activate carries out that this director is active for a group, or not. When it
// returns, nothing says any more that VIPs of a group which is not active are here.
func (a *advertising) activate(group int, active bool) {
	a.mu.Lock()
	g := &a.groups[group]
	if g.active == active {
		a.mu.Unlock()
		return
	}
	g.active = active
	a.tell(active, g.list()...)
	advertised := active && a.to != nil
	a.mu.Unlock()
	if advertised {
		a.began(nil) // An election waits: nothing is announced until it goes on.
	}
}

// use advertises by another Advertiser from now on; nil is by none.
func (a *advertising) use(to Advertiser) {
	a.mu.Lock()
	a.to = to
	var began []netip.Addr
	for i := range a.groups {
		g := &a.groups[i]
		vips := g.list()
		a.tell(g.active, vips...)
		if g.active && to != nil {
			began = append(began, vips...)
		}
	}
	a.mu.Unlock()
	a.report(began, nil)
}

// tell tells the Advertiser of VIPs. a.mu is held.
func (a *advertising) tell(active bool, vips ...netip.Addr) {
	switch {
	case a.to == nil || len(vips) == 0:
	case active:
		a.to.Advertise(vips...)
	default:
		a.to.Hold(vips...)
	}
}

func (a *advertising) report(began, ended []netip.Addr) {
	if len(began) > 0 {
		a.began(began)
	}
	if len(ended) > 0 {
		a.ended(ended)
	}
}

func (g *advertisedGroup) add(vip netip.Addr) {
	g.vips[vip] = struct{}{}
	if !g.one.IsValid() {
		g.one = vip
	}
}

func (g *advertisedGroup) remove(vip netip.Addr) {
	delete(g.vips, vip)
	if g.one != vip {
		return
	}
	g.one = netip.Addr{}
	for g.one = range g.vips {
		break
	}
}

// list lists the VIPs of a group, in no order.
func (g *advertisedGroup) list() []netip.Addr {
	vips := make([]netip.Addr, 0, len(g.vips))
	for vip := range g.vips {
		vips = append(vips, vip)
	}
	return vips
}

// advertises says whether a VIP is advertised.
func (a *advertising) advertises(vip netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	g := a.groupOf(vip)
	_, served := g.vips[vip]
	return a.to != nil && g.active && served
}

// count returns how many VIPs are in the kernel and may be advertised.
func (a *advertising) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	count := 0
	for i := range a.groups {
		count += len(a.groups[i].vips)
	}
	return count
}

// some returns up to so many VIPs that are in the kernel, others each time.
func (a *advertising) some(count int) []netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	var vips []netip.Addr
	for i := range a.groups {
		for vip := range a.groups[i].vips {
			if len(vips) == count {
				return vips
			}
			vips = append(vips, vip)
		}
	}
	return vips
}

// anyOf returns a VIP of a group, the zero Addr if it has none. It is the same one as
// long as that is served.
func (a *advertising) anyOf(group int) netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.groups[group].one
}
