package netdev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ForeverLifetime is INFINITY_LIFE_TIME in net/addrconf.h.
const ForeverLifetime = math.MaxUint32

// ErrIPv6Disabled means that the node cannot have an IPv6 address or route.
var ErrIPv6Disabled = errors.New("IPv6 is disabled by the sysctl disable_ipv6 or the boot parameter ipv6.disable")

// LacksIPv6 reports whether an error is the kernel's answer to a change of an IPv6 address or route while
// IPv6 is disabled: EACCES for a device, and the others for the whole kernel.
func LacksIPv6(err error) bool {
	return netns.IsErrno(err, unix.EACCES, unix.EOPNOTSUPP, unix.EAFNOSUPPORT)
}

// ApplyAddress adds, edits or deletes a VIP and its local route. It is idempotent.
func (l *Links) ApplyAddress(ctx context.Context, op netstate.AddressChange) error {
	l.convertMu.RLock()
	defer l.convertMu.RUnlock()
	return l.applyAddressLocked(ctx, op)
}

func (l *Links) applyAddressLocked(ctx context.Context, op netstate.AddressChange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.applyAddress(op); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

func (l *Links) applyAddress(op netstate.AddressChange) error {
	link, err := l.ByName(op.Entry.Link)
	if err != nil {
		if op.Verb == netstate.Del && errors.Is(err, ErrNoLink) {
			return nil
		}
		return err
	}
	if op.Verb == netstate.Del {
		return l.deleteAddress(link, op.Entry.Addr)
	}
	if l.foreign.find(link.Attrs().Index, op.Entry.Addr).IsValid() {
		return nil // The kernel answers already, and the local route is not ours to replace.
	}
	if l.usesProxy(op.Entry) {
		return l.ns.Route.NeighSet(proxyEntry(link, op.Entry.Addr))
	}
	err = l.ns.Route.AddrAdd(link, vipAddress(op.Entry))
	if op.Entry.Addr.Is6() && LacksIPv6(err) {
		return ErrIPv6Disabled
	}
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	if op.Entry.Addr.Is6() {
		return nil
	}
	return l.ensureLocalRoute(link, op.Entry.Addr, op.Value.Source)
}

// vipAddress returns a VIP in netlink form. On the announcement interface it creates no prefix
// route. An IPv6 VIP skips duplicate address detection, because standby directors have it too, and
// is deprecated so that it is never chosen as a source address.
func vipAddress(k netstate.AddressKey) *netlink.Addr {
	a := &netlink.Addr{IPNet: HostNet(k.Addr)}
	if k.Link != netstate.DummyLink {
		a.Flags |= unix.IFA_F_NOPREFIXROUTE
	}
	if k.Addr.Is6() {
		a.Flags |= unix.IFA_F_NODAD
		a.PreferedLft, a.ValidLft = 0, ForeverLifetime
	} else if k.Link == netstate.DummyLink {
		a.Scope = hiddenScope
	}
	return a
}

// HostNet returns the /32 or /128 network of addr.
func HostNet(addr netip.Addr) *net.IPNet {
	return &net.IPNet{IP: net.IP(addr.AsSlice()), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())}
}

// deleteAddress deletes an address and its local route. Linux 6.1 deletes a route with a custom
// source together with the address. Linux 6.18 keeps it, and the VIP would stay local.
func (l *Links) deleteAddress(link netlink.Link, addr netip.Addr) error {
	foreign := l.foreign.find(link.Attrs().Index, addr)
	if !foreign.IsSingleIP() {
		err := ignoring(unix.EADDRNOTAVAIL, l.ns.Route.AddrDel(link, &netlink.Addr{IPNet: HostNet(addr)}))
		if addr.Is6() && LacksIPv6(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	if addr.Is6() {
		return l.deleteProxy(link, addr)
	}
	if foreign.IsValid() {
		return nil // Its owner needs the local route.
	}
	for {
		route, found, err := l.localRoute(link, addr)
		if err != nil || !found {
			return err
		}
		if err := l.ns.Route.RouteDel(&route); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("deleting the local route: %w", err)
		}
	}
}

// ensureLocalRoute gives addr a local route with the given source, or with the default source if
// that is zero. It adds the new route before it deletes the old one. The route on
// netstate.DummyLink must come first, because the first route determines the source.
func (l *Links) ensureLocalRoute(link netlink.Link, addr, source netip.Addr) error {
	old, found, err := l.localRoute(link, addr)
	if err != nil {
		return err
	}
	if found && sourceOf(old, addr) == source {
		return nil
	}
	route := netlink.Route{
		LinkIndex: link.Attrs().Index,
		Dst:       HostNet(addr),
		Table:     unix.RT_TABLE_LOCAL,
		Type:      unix.RTN_LOCAL,
		Scope:     netlink.SCOPE_HOST,
		Protocol:  unix.RTPROT_KERNEL,
		Src:       net.IP(addr.AsSlice()),
	}
	if source.IsValid() {
		route.Src = net.IP(source.AsSlice())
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

// LocalRoutes dumps the IPv4 routes of a link in the local table.
func LocalRoutes(handle *netlink.Handle, link netlink.Link) ([]netlink.Route, error) {
	filter := &netlink.Route{Table: unix.RT_TABLE_LOCAL, LinkIndex: link.Attrs().Index}
	return handle.RouteListFiltered(unix.AF_INET, filter, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_OIF)
}

// HasIPv4VIPs reports whether netstate.DummyLink has any.
func (l *Links) HasIPv4VIPs() bool {
	link, err := l.ByName(netstate.DummyLink)
	if err != nil {
		return false
	}
	routes, _ := LocalRoutes(l.ns.Dumps, link)
	return len(routes) > 0
}

// deleteShadowedRoutes deletes the local routes that the kernel appends to ours when a link comes up.
func deleteShadowedRoutes(handle *netlink.Handle, link netlink.Link) error {
	routes, _ := LocalRoutes(handle, link) // No packet uses such a route, so a missed one is harmless.
	for i := 1; i < len(routes); i++ {
		route := &routes[i]
		if route.Dst == nil || !route.Src.Equal(route.Dst.IP) || routes[i-1].Dst.String() != route.Dst.String() {
			continue
		}
		if err := handle.RouteDel(route); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("deleting the second local route of %s: %w", route.Src, err)
		}
	}
	return nil
}

// localRoute looks up the local route of an IPv4 address on one link, without dumping the table.
func (l *Links) localRoute(link netlink.Link, addr netip.Addr) (netlink.Route, bool, error) {
	routes, err := l.ns.Route.RouteGetWithOptions(net.IP(addr.AsSlice()), &netlink.RouteGetOptions{
		OifIndex: link.Attrs().Index,
		FIBMatch: true,
	})
	if errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.ENETUNREACH) {
		return netlink.Route{}, false, nil
	}
	if err != nil {
		return netlink.Route{}, false, fmt.Errorf("looking up the local route: %w", err)
	}
	for _, r := range routes {
		exact := r.Dst != nil && FromIP(r.Dst.IP.To4()) == addr
		if exact && r.Type == unix.RTN_LOCAL && r.LinkIndex == link.Attrs().Index {
			// Without policy rules the kernel merges the local and main tables, and reports main.
			r.Table = unix.RT_TABLE_LOCAL
			return r, true, nil
		}
	}
	return netlink.Route{}, false, nil
}

// sourceOf returns the custom source of a local route, or zero if it has the default, addr itself.
func sourceOf(route netlink.Route, addr netip.Addr) netip.Addr {
	if source := FromIP(route.Src.To4()); source != addr {
		return source
	}
	return netip.Addr{}
}

// ReadAddress reads a VIP and reports whether it exists. An IPv4 address without its local route
// counts as missing, so that the caller repairs it by adding it again.
func (l *Links) ReadAddress(k netstate.AddressKey, find Finder) (netstate.Address, bool, error) {
	link, err := find(k.Link)
	if errors.Is(err, ErrNoLink) {
		return netstate.Address{}, false, nil
	}
	if err != nil {
		return netstate.Address{}, false, err
	}
	if k.Addr.Is6() {
		found, err := l.hasIPv6(link, k.Addr)
		if err == nil && !found && mayBeProxy(k) {
			found, err = l.hasProxy(link, k.Addr)
		}
		return netstate.Address{}, found, err
	}
	route, found, err := l.localRoute(link, k.Addr)
	if err != nil || !found {
		return netstate.Address{}, false, err
	}
	return netstate.Address{Source: sourceOf(route, k.Addr)}, true, nil
}

// hasIPv6 queries a single address. The kernel supports RTM_GETADDR without a dump only for IPv6.
func (l *Links) hasIPv6(link netlink.Link, addr netip.Addr) (bool, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETADDR, 0)
	msg := nl.NewIfAddrmsg(unix.AF_INET6)
	msg.Index = uint32(link.Attrs().Index)
	req.AddData(msg)
	req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, addr.AsSlice()))
	_, err := l.ns.Execute(req, unix.NETLINK_ROUTE, unix.RTM_NEWADDR, l.ns.Timeout)
	if errors.Is(err, unix.EADDRNOTAVAIL) || LacksIPv6(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading address %s: %w", addr, err)
	}
	return true, nil
}

// ListAddresses returns the addresses of a link, or of all links if link is nil.
func (l *Links) ListAddresses(ctx context.Context, link netlink.Link) ([]netlink.Addr, error) {
	return netns.Dump(ctx, "listing addresses", func() ([]netlink.Addr, error) {
		l.batchMu.RLock()
		defer l.batchMu.RUnlock()
		return l.ns.Dumps.AddrList(link, netlink.FAMILY_ALL)
	})
}

func prefixOf(a netlink.Addr) netip.Prefix {
	ones, _ := a.Mask.Size()
	return netip.PrefixFrom(FromIP(a.IP).Unmap(), ones)
}

// ComparePrefixes orders prefixes by address and then by length.
func ComparePrefixes(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}
