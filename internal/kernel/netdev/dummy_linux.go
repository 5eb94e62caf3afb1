package netdev

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var moduleDummy = kmod.Missing{Name: "dummy", Feature: "the device that holds the VIPs: the director forwards nothing"}

// EnsureDummy creates netstate.DummyLink, and sets it up only on request. The addresses of a device that is down
// are local all the same, but programs that list the node's addresses, such as `hostname -I`, skip them.
// A device that is up stays up, because setting it down removes its IPv6 addresses.
func (l *Links) EnsureDummy(up bool) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = netstate.DummyLink
	// Cilium would ignore the addresses of a bridge. Release 0.9.0 refuses a device of any other type than
	// dummy, however, so a bridge would break a rollback.
	if err := l.Add(&netlink.Dummy{LinkAttrs: attrs}, moduleDummy); err != nil {
		return err
	}
	link, err := l.ByName(netstate.DummyLink)
	if err != nil {
		return err
	}
	if link.Type() != "dummy" {
		return fmt.Errorf("%w: the interface exists and is a %s", netns.ErrUnsupported, link.Type())
	}
	if !up || isUp(link) {
		return nil
	}
	if err := l.ns.Route.LinkSetUp(link); err != nil {
		return fmt.Errorf("setting the interface up: %w", err)
	}
	return nil
}

// RestoreIPv6Routes adds the IPv6 VIPs of netstate.DummyLink again that have lost their local route. That
// happens if another program sets the device down while the sysctl keep_addr_on_down is set. ReadAddress cannot
// detect it, because the kernel adds the route of a new address asynchronously. It looks up each IPv6 VIP.
func (l *Links) RestoreIPv6Routes(ctx context.Context) error {
	link, err := l.ByName(netstate.DummyLink)
	if err != nil || isUp(link) {
		return err
	}
	addresses, err := l.ListAddresses(ctx, link)
	if err != nil {
		return err
	}
	var suspects []netip.Addr
	for _, address := range addresses {
		prefix := prefixOf(address)
		isVIP := prefix.Addr().Is6() && prefix.IsSingleIP()
		if isVIP && !l.isLocalOn(link, prefix.Addr()) {
			suspects = append(suspects, prefix.Addr())
		}
	}
	if len(suspects) == 0 {
		return nil
	}
	return l.addUnrouted(ctx, link, suspects)
}

// isLocalOn reports whether the first route of an address is a local one of the link.
func (l *Links) isLocalOn(link netlink.Link, addr netip.Addr) bool {
	// The lookup fails if the address has no route at all.
	routes, _ := l.ns.Route.RouteGetWithOptions(addr.AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	return len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL && routes[0].LinkIndex == link.Attrs().Index
}

// addUnrouted deletes and adds those IPv6 VIPs that have no local route on the dummy device.
func (l *Links) addUnrouted(ctx context.Context, dummy netlink.Link, vips []netip.Addr) error {
	// A dump of IPv6 routes skips entries if another VIP is deleted meanwhile.
	l.convertMu.Lock()
	defer l.convertMu.Unlock()
	routes, err := l.LocalRoutes(ctx, dummy, unix.AF_INET6)
	if err != nil {
		return err
	}
	for _, addr := range vips {
		if _, routed := routes[addr]; routed {
			continue // The route of another device comes first.
		}
		vip := vipAddress(netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
		err := l.ns.Route.AddrDel(dummy, vip)
		if err == nil {
			err = l.ns.Route.AddrAdd(dummy, vip)
		}
		// A VIP that has been deleted since the caller listed it must not return.
		if ignoring(unix.EADDRNOTAVAIL, err) != nil {
			return fmt.Errorf("restoring the local route of %s: %w", addr, err)
		}
	}
	return nil
}

func isUp(link netlink.Link) bool { return link.Attrs().RawFlags&unix.IFF_UP != 0 }
