package netdev

import (
	"context"
	"errors"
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
// detect it, because the kernel adds the route of a new address asynchronously. It dumps the addresses of all links.
func (l *Links) RestoreIPv6Routes(ctx context.Context) error {
	// A VIP that is deleted meanwhile must not be added again.
	l.convertMu.Lock()
	defer l.convertMu.Unlock()
	link, err := l.ByName(netstate.DummyLink)
	if err != nil || isUp(link) {
		return err
	}
	addresses, err := l.ListAddresses(ctx, link)
	if err != nil {
		return err
	}
	for _, address := range addresses {
		prefix := prefixOf(address)
		if !prefix.Addr().Is6() || !prefix.IsSingleIP() || l.isLocal(prefix.Addr()) {
			continue
		}
		vip := vipAddress(netstate.AddressKey{Link: netstate.DummyLink, Addr: prefix.Addr()})
		if err := errors.Join(l.ns.Route.AddrDel(link, vip), l.ns.Route.AddrAdd(link, vip)); err != nil {
			return fmt.Errorf("restoring the local route of %s: %w", prefix.Addr(), err)
		}
	}
	return nil
}

func (l *Links) isLocal(addr netip.Addr) bool {
	routes, _ := l.ns.Route.RouteGet(addr.AsSlice()) // The lookup of an unreachable address fails.
	return len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL
}

func isUp(link netlink.Link) bool { return link.Attrs().RawFlags&unix.IFF_UP != 0 }
