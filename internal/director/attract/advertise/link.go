package advertise

import (
	"context"
	"maps"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Place moves each VIP to the Advertisers of the interface that a Placement selects.
func (t *Table) Place(p *netstate.Placement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.placement = p
	for i := range t.groups {
		g := &t.groups[i]
		left, joined := map[string][]netip.Addr{}, map[string][]netip.Addr{}
		maps.DeleteFunc(g.representatives, func(link string, vip netip.Addr) bool { return p.LinkOf(vip) != link })
		for vip, from := range g.vips {
			to := p.LinkOf(vip)
			g.add(vip, to)
			if to != from {
				left[from], joined[to] = append(left[from], vip), append(joined[to], vip)
			}
		}
		for _, a := range t.advertisers {
			if len(left[a.link]) > 0 {
				a.Drop(left[a.link]...)
			}
			apply(a, g.leader, joined[a.link]...)
		}
	}
}

// Link is the part of a Table that is placed on one interface.
type Link struct {
	table *Table
	name  string
}

// On returns the part of the Table that is placed on an interface.
func (t *Table) On(name string) Link { return Link{t, name} }

// Run passes the interface's VIPs to an Advertiser, and runs and updates it until ctx ends.
func (l Link) Run(ctx context.Context, a Advertiser) error {
	return l.table.run(ctx, &binding{a, l.name})
}

// Advertises reports whether a VIP is advertised.
func (l Link) Advertises(vip netip.Addr) bool { return l.table.Advertises(vip) }

// Representative returns a programmed VIP of a group on the interface, or the zero Addr.
func (l Link) Representative(number int) netip.Addr {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	return l.table.groups[number].representatives[l.name]
}
