package uplink

import (
	"context"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

// withStableOrder sorts the addresses by network, and then by rank. A unique local network with one of the pool's ranges
// precedes a provider's prefix, which it outlasts. A range is no other reason to prefer a network, because often only the
// directors have an address there, and they would no longer be adjacent to the nodes.
//
// With BGP, the first addresses are also next hops, so the source toward the first peer leads, and a new address does not displace the others.
func (w Watcher) withStableOrder(ctx context.Context, link netdev.Link) netdev.Link {
	view := w.Env.View()
	link.Addresses = slices.SortedFunc(slices.Values(link.Addresses), link.Ranks.Compare)
	if startsWithProviderPrefix(link) {
		link.Addresses = moveToFront(link.Addresses, func(p netip.Prefix) bool {
			uniqueLocal := p.Addr().Is6() && p.Addr().IsPrivate()
			return uniqueLocal && slices.ContainsFunc(view.Pool.Within, p.Contains)
		})
	}
	if view.Pool.BGP == nil {
		return link
	}
	before := view.Link(w.Interface).Addresses
	source := w.Kernel.SourceTo(w.firstRouter(ctx, view))
	link.Addresses = topology.KeepChoices(link.Addresses, before)
	// IPv6 prefers new and temporary addresses as sources. An IPv6 source therefore counts only at the start, and
	// a temporary one only selects its network.
	if source.Is4() || len(before) == 0 {
		link.Addresses = moveToFront(link.Addresses, func(p netip.Prefix) bool {
			if source.Is6() && link.Ranks[netip.PrefixFrom(source, p.Bits())] == netstate.TransientAddress {
				return p.Contains(source)
			}
			return p.Addr() == source
		})
	}
	return link
}

// startsWithProviderPrefix reports whether the first IPv6 address is global, and in a network whose addresses have a lifetime.
func startsWithProviderPrefix(link netdev.Link) bool {
	first := state.Source(link.Addresses, netip.Addr.Is6)
	return slices.ContainsFunc(link.Addresses, func(p netip.Prefix) bool {
		return p.Contains(first) && !first.IsPrivate() && link.Ranks[p] != netstate.PermanentAddress
	})
}

func moveToFront(addresses []netip.Prefix, leads func(netip.Prefix) bool) []netip.Prefix {
	others := slices.DeleteFunc(slices.Clone(addresses), leads)
	return append(slices.DeleteFunc(addresses, func(p netip.Prefix) bool { return !leads(p) }), others...)
}

func (w Watcher) firstRouter(ctx context.Context, view *state.View) netip.Addr {
	if peer := view.Pool.BGP.FirstPeer; peer.IsValid() {
		return peer
	}
	facts := view.Host.Facts
	if facts.Release == "" {
		facts, _ = w.Kernel.Facts(ctx) // The Preparer reports an error.
	}
	for _, route := range facts.DefaultRoutes {
		if route.Link == w.Interface {
			return route.Gateway
		}
	}
	return netip.Addr{}
}
