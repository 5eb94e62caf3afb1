package netdev

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// newLocalRoute returns the local route of an IPv4 address, without a source.
func newLocalRoute(link netlink.Link, addr netip.Addr) netlink.Route {
	return netlink.Route{
		LinkIndex: link.Attrs().Index,
		Dst:       HostNet(addr),
		Table:     unix.RT_TABLE_LOCAL,
		Type:      unix.RTN_LOCAL,
		Scope:     netlink.SCOPE_HOST,
	}
}

// ensureLocalRoute gives addr a local route with the given source, or with the default source if
// that is zero. It adds the new route before it deletes the old one. The route on
// netstate.DummyLink must come first, because the first route determines the source.
func (l *Links) ensureLocalRoute(ctx context.Context, link netlink.Link, addr, source netip.Addr) error {
	old, found, err := l.NewReader().localRoute(ctx, link, addr)
	if err != nil {
		return err
	}
	if found && sourceOf(old, addr) == source {
		return nil
	}
	route := newLocalRoute(link, addr)
	route.Protocol, route.Src = unix.RTPROT_KERNEL, addr.AsSlice()
	if source.IsValid() {
		route.Src = source.AsSlice()
	}
	add := l.ns.Route.RouteAppend
	if link.Attrs().Name == netstate.DummyLink {
		add = l.ns.Route.RouteAddEcmp // a plain NLM_F_CREATE, which for IPv4 prepends
	}
	if err := add(&route); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("adding the local route with source %s: %w", route.Src, err)
	}
	if !found {
		return nil
	}
	if err := l.ns.Route.RouteDel(&old); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("deleting the local route with source %s: %w", old.Src, err)
	}
	return nil
}

// deleteLocalRoutes deletes the local routes of an IPv4 address on one link, whatever their source.
func (l *Links) deleteLocalRoutes(link netlink.Link, addr netip.Addr) error {
	route := newLocalRoute(link, addr)
	for {
		if err := l.ns.Route.RouteDel(&route); errors.Is(err, unix.ESRCH) {
			return nil
		} else if err != nil {
			return fmt.Errorf("deleting the local route: %w", err)
		}
	}
}

// LocalRoutes dumps the routes of a link and family in the local table, and returns the first one of each address.
// When a link is set up, the kernel appends a second IPv4 route to ours, which no packet uses.
func (l *Links) LocalRoutes(ctx context.Context, link netlink.Link, family int) (map[netip.Addr]netlink.Route, error) {
	filter := &netlink.Route{Table: unix.RT_TABLE_LOCAL, LinkIndex: link.Attrs().Index}
	routes, err := netns.Dump(ctx, "listing local routes", func() ([]netlink.Route, error) {
		return l.ns.Dumps.RouteListFiltered(family, filter, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_OIF)
	})
	first := make(map[netip.Addr]netlink.Route, len(routes))
	for i := range routes {
		addr := destinationOf(routes[i])
		if _, shadowed := first[addr]; addr.IsValid() && !shadowed {
			first[addr] = routes[i]
		}
	}
	return first, err
}

// HasIPv4VIPs reports whether netstate.DummyLink has any.
func (l *Links) HasIPv4VIPs(ctx context.Context) bool {
	link, err := l.ByName(netstate.DummyLink)
	if err != nil {
		return false
	}
	routes, _ := l.LocalRoutes(ctx, link, unix.AF_INET)
	return len(routes) > 0
}

// localRoute looks up the local route of an IPv4 address on one link.
//
// The kernel rejects a lookup that names a link which is down. For netstate.DummyLink, localRoute then
// requests the first route of any link. That is normally ours, because ensureLocalRoute prepends it.
// It dumps the table only if it is not, as when a new VIP is already on kube-ipvs0.
func (r *Reader) localRoute(ctx context.Context, link netlink.Link, addr netip.Addr) (netlink.Route, bool, error) {
	index := link.Attrs().Index
	anyLink := link.Attrs().Name == netstate.DummyLink && !isUp(link)
	options := &netlink.RouteGetOptions{FIBMatch: true}
	if !anyLink {
		options.OifIndex = index
	}
	routes, err := r.links.ns.Route.RouteGetWithOptions(net.IP(addr.AsSlice()), options)
	// A prohibit route causes EACCES, and a blackhole route EINVAL.
	if netns.IsErrno(err, unix.EHOSTUNREACH, unix.ENETUNREACH, unix.EACCES, unix.EINVAL) {
		return netlink.Route{}, false, nil
	}
	if err != nil {
		return netlink.Route{}, false, fmt.Errorf("looking up the local route: %w", err)
	}
	for _, route := range routes {
		isLocal := destinationOf(route) == addr && route.Type == unix.RTN_LOCAL
		if isLocal && route.LinkIndex == index {
			// Without policy rules the kernel merges the local and main tables, and reports main.
			route.Table = unix.RT_TABLE_LOCAL
			return route, true, nil
		}
		if isLocal && anyLink {
			return r.dumpedRoute(ctx, link, addr)
		}
	}
	return netlink.Route{}, false, nil
}

func (r *Reader) dumpedRoute(ctx context.Context, dummy netlink.Link, addr netip.Addr) (netlink.Route, bool, error) {
	if r.dummyRoutes == nil {
		routes, err := r.links.LocalRoutes(ctx, dummy, unix.AF_INET)
		if err != nil {
			return netlink.Route{}, false, err
		}
		r.dummyRoutes = routes
	}
	route, found := r.dummyRoutes[addr]
	return route, found, nil
}

// destinationOf returns the address of a route's destination, or zero for a default route.
func destinationOf(route netlink.Route) netip.Addr {
	if route.Dst == nil {
		return netip.Addr{}
	}
	return FromIP(route.Dst.IP).Unmap()
}

// sourceOf returns the custom source of a local route, or zero if it has the default, addr itself.
func sourceOf(route netlink.Route, addr netip.Addr) netip.Addr {
	if source := FromIP(route.Src.To4()); source != addr {
		return source
	}
	return netip.Addr{}
}
