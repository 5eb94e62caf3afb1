// Package advertise decides which VIPs to advertise: those that are programmed in the kernel and
// belong to a group that this director leads. Table tracks both conditions and drives the
// Advertiser of each interface. Package bgproutes does the same for BGP.
package advertise

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Advertiser attracts traffic for VIPs to this director, by ARP and NDP on one interface.
// It receives changes only. The election waits for Advertise, Hold and Drop, so they must neither
// block nor call the Table.
//
// Each interface has up to two. That of package arppolicy passes the VIPs to announce.Announcer, which sends the
// frames. arming.Armer prepares the kernel to answer when no process does.
type Advertiser interface {
	// Run advertises until ctx ends.
	Run(ctx context.Context) error
	// Advertise attracts traffic for VIPs whose group this director leads.
	Advertise(vips ...netip.Addr)
	// Hold makes this director a standby for the VIPs. It must be silent about them when Hold returns.
	Hold(vips ...netip.Addr)
	// Drop withdraws VIPs that this director no longer forwards.
	Drop(vips ...netip.Addr)
	// Update passes the current View after each evaluation of the director's candidacy. It must
	// not block.
	Update(*state.View)
}

// Director is what a Table needs from the rest of the director.
type Director interface {
	// MayAnnounce reports whether a VIP is programmed, and its range permits ARP and NDP.
	MayAnnounce(netstate.Key) bool
	// StatusChanged is called without the lock for each newly advertised VIP, and with the zero Key for the director as a whole.
	StatusChanged(netstate.Key)
}

// Table tracks the programmed VIPs of each group. It is safe for concurrent use.
type Table struct {
	director Director

	mu sync.Mutex
	// advertisers is replaced, never modified.
	advertisers []*binding
	groups      []group
	placement   *netstate.Placement
}

// binding is an Advertiser for the VIPs of one interface.
type binding struct {
	Advertiser
	link string
}

type group struct {
	leader bool
	// vips maps each VIP to its interface, and representatives each interface to one of its VIPs.
	vips            map[netip.Addr]string
	representatives map[string]netip.Addr
}

// NewTable returns an empty Table.
func NewTable(groups int, director Director) *Table {
	t := &Table{director: director, groups: make([]group, groups), placement: &netstate.Placement{}}
	for i := range t.groups {
		t.groups[i] = group{vips: map[netip.Addr]string{}, representatives: map[string]netip.Addr{}}
	}
	return t
}

func (t *Table) run(ctx context.Context, a *binding) error {
	var advertised []netip.Addr
	t.mu.Lock()
	t.advertisers = append(slices.Clip(t.advertisers), a)
	for _, g := range t.groups {
		vips := g.list(a.link)
		apply(a, g.leader, vips...)
		if g.leader {
			advertised = append(advertised, vips...)
		}
	}
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.advertisers = slices.DeleteFunc(slices.Clone(t.advertisers), func(b *binding) bool { return b == a })
	}()
	t.report(advertised)
	return a.Run(ctx)
}

// Update passes a View to all Advertisers.
func (t *Table) Update(view *state.View) {
	t.mu.Lock()
	advertisers := t.advertisers
	t.mu.Unlock()
	for _, a := range advertisers {
		a.Update(view)
	}
}

// Sync rechecks VIPs that may have been programmed or removed.
func (t *Table) Sync(keys ...netstate.Key) {
	var advertised []netip.Addr
	t.mu.Lock()
	for _, key := range keys {
		if key.Addr.IsValid() && t.sync(key) {
			advertised = append(advertised, key.Addr)
		}
	}
	t.mu.Unlock()
	t.report(advertised)
}

// sync rechecks one VIP, and reports whether it is newly advertised. The caller holds mu.
func (t *Table) sync(key netstate.Key) bool {
	g := t.groupOf(key.Addr)
	link, before := g.vips[key.Addr]
	switch now := t.director.MayAnnounce(key); {
	case now && !before:
		link = t.placement.LinkOf(key.Addr)
		g.add(key.Addr, link)
		for _, a := range t.advertisers {
			if a.link == link {
				apply(a, g.leader, key.Addr)
			}
		}
		return g.leader && len(t.advertisers) > 0
	case before && !now:
		g.remove(key.Addr)
		for _, a := range t.advertisers {
			if a.link == link {
				a.Drop(key.Addr)
			}
		}
	}
	return false
}

// SetLeader advertises or holds all VIPs of a group. Every Advertiser has been called when it
// returns.
func (t *Table) SetLeader(number int, leader bool) {
	t.mu.Lock()
	g := &t.groups[number]
	if g.leader == leader {
		t.mu.Unlock()
		return
	}
	g.leader = leader
	for _, a := range t.advertisers {
		apply(a, leader, g.list(a.link)...)
	}
	advertised := leader && len(t.advertisers) > 0
	t.mu.Unlock()
	if advertised {
		// Reporting each VIP would delay the election, and with it the announcements.
		t.director.StatusChanged(netstate.Key{})
	}
}

func apply(a Advertiser, leader bool, vips ...netip.Addr) {
	switch {
	case len(vips) == 0:
	case leader:
		a.Advertise(vips...)
	default:
		a.Hold(vips...)
	}
}

func (t *Table) report(advertised []netip.Addr) {
	if len(advertised) > 0 {
		t.director.StatusChanged(netstate.Key{})
	}
	for _, vip := range advertised {
		t.director.StatusChanged(netstate.Key{Addr: vip})
	}
}

// Advertises reports whether a VIP is advertised.
func (t *Table) Advertises(vip netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.groupOf(vip)
	_, programmed := g.vips[vip]
	return len(t.advertisers) > 0 && g.leader && programmed
}

// Len returns the number of programmed VIPs.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for _, g := range t.groups {
		n += len(g.vips)
	}
	return n
}

// Sample returns up to n programmed VIPs. The selection varies between calls.
func (t *Table) Sample(n int) []netip.Addr {
	t.mu.Lock()
	defer t.mu.Unlock()
	var vips []netip.Addr
	for _, g := range t.groups {
		for vip := range g.vips {
			if len(vips) == n {
				return vips
			}
			vips = append(vips, vip)
		}
	}
	return vips
}

// Representative returns a programmed VIP of a group, or the zero Addr if it has none. It prefers
// the primary interface. The result is stable while the VIPs stay the same.
func (t *Table) Representative(number int) netip.Addr {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.groups[number].representatives
	if vip, ok := all[t.placement.Primary]; ok || len(all) == 0 {
		return vip
	}
	return slices.MinFunc(slices.Collect(maps.Values(all)), netip.Addr.Compare)
}

func (t *Table) groupOf(vip netip.Addr) *group {
	return &t.groups[election.GroupOf(vip, len(t.groups))]
}

func (g *group) list(scope string) []netip.Addr {
	vips := make([]netip.Addr, 0, len(g.vips))
	for vip, link := range g.vips {
		if scope == link {
			vips = append(vips, vip)
		}
	}
	return vips
}

func (g *group) add(vip netip.Addr, link string) {
	g.vips[vip], g.representatives[link] = link, cmp.Or(g.representatives[link], vip)
}

func (g *group) remove(vip netip.Addr) {
	link := g.vips[vip]
	delete(g.vips, vip)
	if g.representatives[link] != vip {
		return
	}
	delete(g.representatives, link)
	for other, on := range g.vips {
		if on == link {
			g.representatives[link] = other
			return
		}
	}
}
