package uplink

import (
	"context"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

// withStableOrder sorts the addresses of a director with BGP, whose first one identifies it: the source toward
// the first peer leads, and new addresses come last.
func (w Watcher) withStableOrder(ctx context.Context, link netdev.Link) netdev.Link {
	view := w.Env.View()
	if view.Pool.BGP == nil {
		return link
	}
	before := view.Link(w.Interface).Addresses
	source := w.Kernel.SourceTo(w.firstRouter(ctx, view))
	position := func(p netip.Prefix) int {
		switch i := slices.Index(before, p); {
		case p.Addr() == source && (source.Is4() || len(before) == 0): // IPv6 prefers new addresses.
			return -1
		case i < 0:
			return len(before)
		default:
			return i
		}
	}
	link.Addresses = slices.SortedStableFunc(slices.Values(link.Addresses), func(a, b netip.Prefix) int { return position(a) - position(b) })
	return link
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
