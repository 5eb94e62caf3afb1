package netdev

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The kernel lists an interface's newest IPv6 address first, and derives its scope from its value.
// Programs that detect the node's address, such as Calico, would therefore take a VIP on the
// announcement interface. An NDP proxy entry makes the kernel answer without an address.

// mayBeProxy reports whether the kernel can have an entry as a proxy instead of an address.
func mayBeProxy(k netstate.AddressKey) bool { return k.Addr.Is6() && k.Link != netstate.DummyLink }

// usesProxy reports whether an entry must be added as a proxy.
func (l *Links) usesProxy(k netstate.AddressKey) bool {
	uplinks := l.uplinks.Load()
	return mayBeProxy(k) && uplinks != nil && (*uplinks)[k.Link]
}

// proxyEntry has the router flag, as the answers for an address of a forwarding interface do. Hosts
// would otherwise stop using a gateway.
func proxyEntry(link netlink.Link, addr netip.Addr) *netlink.Neigh {
	return &netlink.Neigh{
		LinkIndex: link.Attrs().Index, Family: unix.AF_INET6, IP: addr.AsSlice(), Flags: unix.NTF_PROXY | unix.NTF_ROUTER,
	}
}

func (l *Links) deleteProxy(link netlink.Link, addr netip.Addr) error {
	if err := l.ns.Route.NeighDel(proxyEntry(link, addr)); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("deleting the NDP proxy: %w", err)
	}
	return nil
}

// hasProxy queries a single entry. Before Linux 5.0 that takes a dump.
func (l *Links) hasProxy(link netlink.Link, addr netip.Addr) (bool, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, 0)
	req.AddData(&netlink.Ndmsg{Family: unix.AF_INET6, Index: uint32(link.Attrs().Index), Flags: unix.NTF_PROXY})
	req.AddData(nl.NewRtAttr(unix.NDA_DST, addr.AsSlice()))
	_, err := l.ns.Execute(req, unix.NETLINK_ROUTE, unix.RTM_NEWNEIGH, l.ns.Timeout)
	switch {
	case err == nil, netns.IsErrno(err, unix.ENOENT, unix.EAFNOSUPPORT):
		return err == nil, nil
	case errors.Is(err, unix.EOPNOTSUPP):
		all, err := l.listProxies()
		return slices.ContainsFunc(all, func(n netlink.Neigh) bool { return n.LinkIndex == link.Attrs().Index && FromIP(n.IP) == addr }), err
	default:
		return false, fmt.Errorf("reading the NDP proxy of %s: %w", addr, err)
	}
}

// listProxies replaces the library's NeighProxyList, which omits entries that have the router flag.
func (l *Links) listProxies() (all []netlink.Neigh, _ error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, unix.NLM_F_DUMP)
	req.AddData(&netlink.Ndmsg{Family: unix.AF_INET6, Flags: unix.NTF_PROXY})
	messages, err := l.ns.Execute(req, unix.NETLINK_ROUTE, unix.RTM_NEWNEIGH, l.ns.Timeout)
	for _, message := range messages {
		entry, err := netlink.NeighDeserialize(message)
		if err != nil {
			return nil, err
		}
		all = append(all, *entry)
	}
	return all, err
}

// Proxies returns those of the VIPs that have a proxy entry, by link index.
func (l *Links) Proxies(ctx context.Context, vips map[netip.Addr]struct{}) (map[int][]netip.Addr, error) {
	all, err := netns.Dump(ctx, "listing NDP proxies", l.listProxies)
	proxies := map[int][]netip.Addr{}
	for _, entry := range all {
		if _, isVIP := vips[FromIP(entry.IP)]; isVIP {
			proxies[entry.LinkIndex] = append(proxies[entry.LinkIndex], FromIP(entry.IP))
		}
	}
	return proxies, err
}

// convertProxies gives the IPv6 VIPs of an announcement interface the form that usesProxy selects.
// It adds the new form before it deletes the old one.
func (l *Links) convertProxies(ctx context.Context, link netlink.Link, addresses, proxies []netip.Addr) error {
	for _, addr := range slices.Concat(addresses, proxies) {
		k := netstate.AddressKey{Link: link.Attrs().Name, Addr: addr}
		if !mayBeProxy(k) {
			continue
		}
		err := l.applyAddress(ctx, netstate.AddressChange{Verb: netstate.Add, Entry: k})
		switch {
		case err != nil:
		case l.usesProxy(k):
			err = ignoring(unix.EADDRNOTAVAIL, l.ns.Route.AddrDel(link, vipAddress(k)))
		default:
			err = l.deleteProxy(link, addr)
		}
		if err != nil {
			return fmt.Errorf("converting %s: %w", k, err)
		}
	}
	return nil
}
