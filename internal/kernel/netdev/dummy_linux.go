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

// EnsureDummy creates netstate.DummyLink and leaves it down. Its addresses are local all the same, but
// programs that list the node's addresses, such as `hostname -I`, skip them.
// A device that is up, as earlier versions left it, stays up, because setting it down removes its IPv6 addresses.
func (l *Links) EnsureDummy() error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = netstate.DummyLink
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
	return nil
}

// RestoreIPv6Routes adds the IPv6 VIPs of netstate.DummyLink again that have lost their local route. That
// happens if another program sets the device down while the sysctl keep_addr_on_down is set. ReadAddress cannot
// detect it, because the kernel adds the route of a new address asynchronously. It dumps addresses and routes.
func (l *Links) RestoreIPv6Routes(ctx context.Context) error {
	link, err := l.ByName(netstate.DummyLink)
	if err != nil || isUp(link) {
		return err
	}
	// The addresses come first, so that a VIP which is added meanwhile does not seem to lack its route.
	addresses, err := l.ListAddresses(ctx, link)
	if err != nil {
		return err
	}
	routes, err := l.LocalRoutes(ctx, link, unix.AF_INET6)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		prefix := prefixOf(address)
		isVIP := prefix.Addr().Is6() && prefix.IsSingleIP()
		if _, routed := routes[prefix.Addr()]; !isVIP || routed {
			continue
		}
		if err := l.addAgain(link, prefix.Addr()); err != nil {
			return fmt.Errorf("restoring the local route of %s: %w", prefix.Addr(), err)
		}
	}
	return nil
}

// addAgain deletes and adds a VIP of netstate.DummyLink, unless it has been deleted already.
func (l *Links) addAgain(dummy netlink.Link, addr netip.Addr) error {
	l.convertMu.Lock()
	defer l.convertMu.Unlock()
	vip := vipAddress(netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
	if err := l.ns.Route.AddrDel(dummy, vip); err != nil {
		return ignoring(unix.EADDRNOTAVAIL, err)
	}
	return l.ns.Route.AddrAdd(dummy, vip)
}

func isUp(link netlink.Link) bool { return link.Attrs().RawFlags&unix.IFF_UP != 0 }
