package netdev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Networks returns the networks on which the node can speak ARP or NDP, sorted by interface. Of
// several addresses in one network it returns the lowest of the best rank. It omits link-local networks.
func (l *Links) Networks(ctx context.Context) (netstate.Networks, error) {
	addresses, err := l.NodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	all, err := l.UnnumberedNetworks(ctx)
	if err != nil {
		return nil, err
	}
	for index, own := range addresses.Own {
		own = slices.DeleteFunc(own, func(p netip.Prefix) bool { return p.IsSingleIP() || !p.Addr().IsGlobalUnicast() })
		if len(own) == 0 {
			continue
		}
		name, err := l.ethernetName(index)
		if err != nil {
			return nil, err
		}
		if name == "" {
			continue
		}
		slices.SortFunc(own, addresses.Ranks[index].Compare)
		for _, prefix := range slices.CompactFunc(own, func(a, b netip.Prefix) bool { return a.Masked() == b.Masked() }) {
			all = append(all, netstate.Network{Link: name, Address: prefix})
		}
	}
	slices.SortFunc(all, func(a, b netstate.Network) int {
		return cmp.Or(cmp.Compare(a.Link, b.Link), ComparePrefixes(a.Address, b.Address))
	})
	return slices.Compact(all), nil
}

// UnnumberedNetworks returns the link routes of interfaces that have no address of the route's
// family, such as a VLAN that exists only for VIPs.
func (l *Links) UnnumberedNetworks(ctx context.Context) (netstate.Networks, error) {
	routes, err := netns.Dump(ctx, "listing routes", func() ([]netlink.Route, error) {
		return l.ns.Dumps.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Type: unix.RTN_UNICAST}, netlink.RT_FILTER_TYPE)
	})
	routes = slices.DeleteFunc(routes, func(r netlink.Route) bool { return !isLinkRoute(r) })
	if err != nil || len(routes) == 0 {
		return nil, err
	}
	addresses, err := l.NodeAddresses(ctx)
	if err != nil {
		return nil, err
	}
	var all netstate.Networks
	for _, route := range routes {
		prefix := prefixOf(netlink.Addr{IPNet: route.Dst})
		if slices.ContainsFunc(addresses.Own[route.LinkIndex], func(own netip.Prefix) bool {
			return own.Addr().IsGlobalUnicast() && own.Addr().Is4() == prefix.Addr().Is4()
		}) {
			continue
		}
		name, err := l.ethernetName(route.LinkIndex)
		if err != nil {
			return nil, err
		}
		if name != "" {
			all = append(all, netstate.Network{Link: name, Address: prefix, Unnumbered: true})
		}
	}
	return all, nil
}

// isLinkRoute matches routes to a network that have no gateway and do not result from an address.
func isLinkRoute(r netlink.Route) bool {
	if r.Dst == nil || r.Gw != nil || r.Via != nil || r.LinkIndex == 0 || r.Protocol == unix.RTPROT_KERNEL {
		return false
	}
	prefix := prefixOf(netlink.Addr{IPNet: r.Dst})
	return prefix.Addr().IsGlobalUnicast() && !prefix.IsSingleIP()
}

// ethernetName returns the name of an interface, or "" if it is deleted or does not use ARP.
func (l *Links) ethernetName(index int) (string, error) {
	link, err := l.ns.Route.LinkByIndex(index)
	if _, deleted := errors.AsType[netlink.LinkNotFoundError](err); deleted {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading interface %d: %w", index, err)
	}
	if attrs := link.Attrs(); usesARP(attrs) {
		return attrs.Name, nil
	}
	return "", nil
}

func usesARP(attrs *netlink.LinkAttrs) bool {
	return attrs.EncapType == "ether" && attrs.RawFlags&unix.IFF_NOARP == 0
}
