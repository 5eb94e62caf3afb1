// Package routetable reads and changes the routing of a network namespace. Directors use Resolver to
// find real servers, and Delivery to reach the nodes of pods. Node agents use TunnelEnd and Replies.
package routetable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// Resolver reads the routes of one network namespace. It is safe for concurrent use.
type Resolver struct {
	ns    *netns.Namespace
	links *netdev.Links
}

// NewResolver returns a Resolver for ns.
func NewResolver(ns *netns.Namespace, links *netdev.Links) *Resolver {
	return &Resolver{ns: ns, links: links}
}

// Reach is the result of a route lookup. The zero Reach means that there is no route.
type Reach struct {
	// Link is the outgoing interface.
	Link string
	// Gateway is zero for a directly connected address.
	Gateway netip.Addr
	// Local is true for an address of the namespace itself.
	Local bool
}

// Reach looks up the route to addr as IPVS does for a destination: without a source, mark or
// incoming interface. It sends no packet, and returns when ctx ends even if the kernel is busy.
func (r *Resolver) Reach(ctx context.Context, addr netip.Addr) (Reach, error) {
	if err := ctx.Err(); err != nil {
		return Reach{}, err
	}
	type result struct {
		reach Reach
		err   error
	}
	results := make(chan result, 1)
	go func() {
		reach, err := lookUp(r.ns, addr)
		results <- result{reach, err}
	}()
	select {
	case <-ctx.Done():
		return Reach{}, fmt.Errorf("looking up the route to %s: %w", addr, ctx.Err())
	case a := <-results:
		if a.err != nil {
			return Reach{}, fmt.Errorf("looking up the route to %s: %w", addr, a.err)
		}
		return a.reach, nil
	}
}

// SourceTo returns the address from which the kernel would connect to addr, or the zero Addr.
func (r *Resolver) SourceTo(addr netip.Addr) netip.Addr {
	if !addr.IsValid() {
		return addr
	}
	routes, err := r.ns.Lookups.RouteGet(addr.AsSlice())
	if err != nil || len(routes) == 0 {
		return netip.Addr{}
	}
	return netdev.FromIP(routes[0].Src).Unmap()
}

func lookUp(ns *netns.Namespace, addr netip.Addr) (Reach, error) {
	routes, err := ns.Lookups.RouteGet(addr.AsSlice())
	if isNoRoute(err) {
		return Reach{}, nil
	}
	if err != nil {
		return Reach{}, err
	}
	if len(routes) == 0 {
		return Reach{}, nil
	}
	route := routes[0]
	reach := Reach{Local: route.Type == unix.RTN_LOCAL, Gateway: gatewayOf(route)}
	if !reach.Local && route.Type != unix.RTN_UNICAST {
		return Reach{}, nil // multicast, broadcast, or an unreachable IPv6 route
	}
	link, err := ns.Lookups.LinkByIndex(route.LinkIndex)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return Reach{}, nil
	}
	if err != nil {
		return Reach{}, err
	}
	reach.Link = link.Attrs().Name
	return reach, nil
}

// isNoRoute matches the errors for a missing, unreachable, prohibited or blackhole route
// (fib_props in net/ipv4/fib_semantics.c), and for a kernel without IPv6.
func isNoRoute(err error) bool {
	return netns.IsErrno(err, unix.ENETUNREACH, unix.EHOSTUNREACH, unix.EACCES, unix.EINVAL, unix.EOPNOTSUPP)
}

// gatewayOf returns the next hop of a route, of either family, or the zero Addr.
func gatewayOf(route netlink.Route) netip.Addr {
	if via, ok := route.Via.(*netlink.Via); ok {
		return netdev.FromIP(via.Addr).Unmap()
	}
	return netdev.FromIP(route.Gw).Unmap()
}

// NextHop is the gateway of a route, with the index of the route's interface.
type NextHop struct {
	Addr      netip.Addr
	LinkIndex int
}

func (h NextHop) compare(other NextHop) int {
	return cmp.Or(h.Addr.Compare(other.Addr), cmp.Compare(h.LinkIndex, other.LinkIndex))
}

// NextHops returns the sorted next hops of the main table, and its default routes in the kernel's order.
// It omits the gateways of the routes to the node's own pods, because no host has those addresses.
func (r *Resolver) NextHops(ctx context.Context) (all []NextHop, defaults []Reach, err error) {
	routes, err := netns.Dump(ctx, "listing routes", func() ([]netlink.Route, error) {
		return r.ns.Dumps.RouteList(nil, netlink.FAMILY_ALL)
	})
	if err != nil {
		return nil, nil, err
	}
	found := map[NextHop]bool{}
	for _, route := range routes {
		for _, hop := range append(route.MultiPath, &netlink.NexthopInfo{LinkIndex: route.LinkIndex, Gw: route.Gw}) {
			addr, ok := netip.AddrFromSlice(hop.Gw)
			if !ok || isOwnPodsGateway(addr.Unmap()) {
				continue
			}
			found[NextHop{addr.Unmap(), hop.LinkIndex}] = true
			if route.Dst != nil && slices.Max(route.Dst.Mask) != 0 {
				continue
			}
			// The interface may have been deleted since the dump.
			if link, err := r.ns.Lookups.LinkByIndex(hop.LinkIndex); err == nil {
				defaults = append(defaults, Reach{Link: link.Attrs().Name, Gateway: addr.Unmap()})
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), NextHop.compare), defaults, nil
}
