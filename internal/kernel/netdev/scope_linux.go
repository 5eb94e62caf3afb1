package netdev

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// VIPScope returns the scope of IPv4 VIPs, which keeps other programs from taking them for the node's
// addresses. Talos skips link scope and narrower ones. Cilium serves host ports and node ports on
// addresses of every scope but "nowhere". Before Linux 5.3, the kernel answers no ARP request for an
// address of that scope (confirm_addr_indev in devinet.c).
var VIPScope = sync.OnceValue(func() int {
	var name unix.Utsname
	var major, minor int
	if unix.Uname(&name) == nil {
		_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	}
	if major < 5 || major == 5 && minor < 3 {
		return unix.RT_SCOPE_HOST
	}
	return unix.RT_SCOPE_NOWHERE
})

// standInPeer distinguishes a temporary second instance of a VIP from the VIP itself.
var standInPeer = netip.MustParseAddr("169.254.78.254")

// ConvertVIPs brings existing VIPs into the form in which ApplyAddress adds them, without interrupting
// their traffic. Earlier versions added global addresses. uplinks has the announcement interfaces,
// with the value true if NDP proxy entries work there. Repeating a successful call costs nothing.
func (l *Links) ConvertVIPs(ctx context.Context, uplinks map[string]bool) error {
	before := l.uplinks.Swap(&uplinks)
	if l.converted.Load() && maps.Equal(*before, uplinks) {
		return nil
	}
	// A VIP that is deleted meanwhile must not be added again.
	l.convertMu.Lock()
	defer l.convertMu.Unlock()
	err := l.convertVIPs(ctx, slices.Collect(maps.Keys(uplinks)))
	l.converted.Store(err == nil)
	return err
}

func (l *Links) convertVIPs(ctx context.Context, uplinks []string) error {
	addresses, err := l.NodeAddresses(ctx)
	if err != nil || len(addresses.VIPs) == 0 {
		return err
	}
	proxies, err := l.Proxies(ctx, addresses.VIPs)
	if err != nil {
		return err
	}
	for _, name := range append(uplinks, netstate.DummyLink) {
		link, err := l.ByName(name)
		if errors.Is(err, ErrNoLink) {
			continue
		}
		if err != nil {
			return err
		}
		index := link.Attrs().Index
		if err := l.convertProxies(link, addresses.Copies[index], proxies[index]); err != nil {
			return err
		}
		if err := l.convertScopes(ctx, link, addresses.VIPs); err != nil {
			return err
		}
	}
	return nil
}

func (l *Links) convertScopes(ctx context.Context, link netlink.Link, vips map[netip.Addr]struct{}) error {
	all, err := l.ListAddresses(ctx, link)
	if err != nil {
		return err
	}
	// The kernel lists a leftover stand-in before the global addresses, so there is never a second one.
	for _, a := range all {
		prefix := prefixOf(a)
		_, isVIP := vips[prefix.Addr()]
		// An address with a peer is the stand-in of an interrupted conversion.
		if !isVIP || !prefix.Addr().Is4() || !prefix.IsSingleIP() || a.Scope == VIPScope() && a.Peer == nil {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := l.convertScope(link, prefix.Addr()); err != nil {
			return fmt.Errorf("changing the scope of %s: %w", prefix.Addr(), err)
		}
	}
	return nil
}

// convertScope replaces an address, because the kernel cannot change its scope. A stand-in keeps the
// local route in place meanwhile (fib_del_ifaddr in fib_frontend.c).
func (l *Links) convertScope(link netlink.Link, addr netip.Addr) error {
	k := netstate.AddressKey{Link: link.Attrs().Name, Addr: addr}
	standIn := vipAddress(k)
	standIn.Peer = HostNet(standInPeer)
	standIn.Flags |= unix.IFA_F_NOPREFIXROUTE
	if err := ignoring(unix.EEXIST, l.ns.Route.AddrAdd(link, standIn)); err != nil {
		return err
	}
	if err := ignoring(unix.EADDRNOTAVAIL, l.ns.Route.AddrDel(link, vipAddress(k))); err != nil {
		return err
	}
	if err := l.ns.Route.AddrAdd(link, vipAddress(k)); err != nil {
		return err
	}
	return l.ns.Route.AddrDel(link, standIn)
}

func ignoring(errno unix.Errno, err error) error {
	if errors.Is(err, errno) {
		return nil
	}
	return err
}
