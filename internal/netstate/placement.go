package netstate

import (
	"cmp"
	"net/netip"
	"slices"
)

// Placement assigns each VIP and gateway to the interface on which a director announces it. It is
// immutable. The zero value assigns everything to the interface "".
type Placement struct {
	// Primary is the interface of all addresses that are on no Secondary network.
	Primary string
	// Connected are the node's networks, each on one interface.
	Connected Networks
	// Secondary is the subset of Connected that the pool uses on other interfaces.
	Secondary Networks
	// Lost is the subset of Secondary in which the node no longer has an address.
	Lost Networks
	// Pinned keeps all addresses except Gateways on Primary.
	Pinned bool
	// Within holds the first address of each range of the pool, and Gateways the pool's gateways.
	Within, Gateways []netip.Addr
}

// Pins reports whether an address stays on Primary whatever its network.
func (p *Placement) Pins(vip netip.Addr) bool { return p.Pinned && !slices.Contains(p.Gateways, vip) }

// HasUnplacedRange reports whether a new network could become Secondary, because a range is on none.
func (p *Placement) HasUnplacedRange() bool {
	return !p.Pinned && slices.ContainsFunc(p.Within, func(addr netip.Addr) bool { return p.Connected.Of(addr).Link == "" })
}

// SecondaryOf returns the Secondary network on which a VIP or gateway is announced, or the zero Network.
func (p *Placement) SecondaryOf(vip netip.Addr) Network {
	if p.Pins(vip) {
		return Network{}
	}
	return p.secondaryWith(vip)
}

// LinkOf returns the interface on which a VIP or gateway is announced.
func (p *Placement) LinkOf(vip netip.Addr) string { return cmp.Or(p.SecondaryOf(vip).Link, p.Primary) }

// LinkTo returns the announcement interface on which another host is expected.
func (p *Placement) LinkTo(host netip.Addr) string {
	return cmp.Or(p.secondaryWith(host).Link, p.Primary)
}

func (p *Placement) secondaryWith(addr netip.Addr) Network {
	if network := p.Secondary.Of(addr); network.Link != "" && network == p.Connected.Of(addr) {
		return network
	}
	return Network{}
}
