// Package advertise decides which VIPs to advertise: those that are programmed in the kernel and
// belong to a group that this director leads. Table tracks both conditions and drives any number
// of Advertisers, which implement the protocols.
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

// Advertiser attracts traffic for VIPs to this director, by ARP and NDP or by a routing protocol.
// It receives changes only. The election waits for Advertise, Hold and Drop, so they must neither
// block nor call the Table.
type Advertiser interface {
	// Run advertises until ctx ends.
	Run(ctx context.Context) error
	// Advertise attracts traffic for VIPs whose group this director leads.
	Advertise(vips ...netip.Addr)
	// Hold makes this director a standby for the VIPs. A protocol that allows only one owner must
	// be silent about them when Hold returns.
	Hold(vips ...netip.Addr)
	// Drop withdraws VIPs that this director no longer forwards.
	Drop(vips ...netip.Addr)
	// Update passes the current View after each evaluation of the director's standing. It must
	// not block.
	Update(*state.View)
}

// Table tracks the programmed VIPs of each group. It is safe for concurrent use.
type Table struct {
	programmed func(netstate.Key) bool
	changed    func(netstate.Key)

	mu sync.Mutex
	// advertisers is replaced, never modified.
	advertisers []*Advertiser
	groups      []group
}

type group struct {
	leader bool
	vips   map[netip.Addr]struct{}
	// representative is one of vips, or the zero Addr.
	representative netip.Addr
}

// NewTable returns an empty Table. The programmed function reports whether a VIP may be
// advertised. The changed function is called without the lock for each newly advertised VIP, and
// with the zero Key for the director as a whole.
func NewTable(groups int, programmed func(netstate.Key) bool, changed func(netstate.Key)) *Table {
	t := &Table{programmed: programmed, changed: changed, groups: make([]group, groups)}
	for i := range t.groups {
		t.groups[i].vips = map[netip.Addr]struct{}{}
	}
	return t
}

// Run passes the current VIPs to an Advertiser, and runs and updates it until ctx ends.
func (t *Table) Run(ctx context.Context, a Advertiser) error {
	var advertised []netip.Addr
	t.mu.Lock()
	t.advertisers = append(slices.Clip(t.advertisers), &a)
	for _, g := range t.groups {
		vips := g.list()
		apply(a, g.leader, vips...)
		if g.leader {
			advertised = append(advertised, vips...)
		}
	}
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.advertisers = slices.DeleteFunc(slices.Clone(t.advertisers), func(b *Advertiser) bool { return b == &a })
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
		(*a).Update(view)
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
	_, before := g.vips[key.Addr]
	switch now := t.programmed(key); {
	case now && !before:
		g.vips[key.Addr] = struct{}{}
		g.representative = cmp.Or(g.representative, key.Addr)
		for _, a := range t.advertisers {
			apply(*a, g.leader, key.Addr)
		}
		return g.leader && len(t.advertisers) > 0
	case before && !now:
		g.remove(key.Addr)
		for _, a := range t.advertisers {
			(*a).Drop(key.Addr)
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
		apply(*a, leader, g.list()...)
	}
	advertised := leader && len(t.advertisers) > 0
	t.mu.Unlock()
	if advertised {
		// Reporting each VIP would delay the election, and with it the announcements.
		t.changed(netstate.Key{})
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
		t.changed(netstate.Key{})
	}
	for _, vip := range advertised {
		t.changed(netstate.Key{Addr: vip})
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

// Representative returns a programmed VIP of a group, or the zero Addr if it has none. The result
// stays the same until that VIP is removed.
func (t *Table) Representative(number int) netip.Addr {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.groups[number].representative
}

func (t *Table) groupOf(vip netip.Addr) *group {
	return &t.groups[election.GroupOf(vip, len(t.groups))]
}

func (g *group) list() []netip.Addr {
	return slices.AppendSeq(make([]netip.Addr, 0, len(g.vips)), maps.Keys(g.vips))
}

func (g *group) remove(vip netip.Addr) {
	delete(g.vips, vip)
	if g.representative != vip {
		return
	}
	g.representative = netip.Addr{}
	for g.representative = range g.vips {
		break
	}
}
