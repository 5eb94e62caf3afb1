package netdev

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// hiddenScope keeps other programs from taking the IPv4 VIPs of netstate.DummyLink for the node's
// addresses. Talos skips link scope and narrower ones, and Cilium only this one.
//
// A VIP on an announcement interface must stay global. The kernel lists narrower scopes first, and
// Calico takes an interface's first address whatever its scope.
const hiddenScope = unix.RT_SCOPE_NOWHERE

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
	for _, name := range uplinks {
		link, err := l.ByName(name)
		if errors.Is(err, ErrNoLink) {
			continue
		}
		if err != nil {
			return err
		}
		index := link.Attrs().Index
		if err := l.convertProxies(ctx, link, addresses.Copies[index], proxies[index]); err != nil {
			return err
		}
	}
	return l.convertScopes(ctx)
}

func (l *Links) convertScopes(ctx context.Context) error {
	link, err := l.ByName(netstate.DummyLink)
	if err != nil {
		return err
	}
	all, err := l.ListAddresses(ctx, link)
	if err != nil {
		return err
	}
	// The kernel lists a leftover stand-in before the global addresses, so there is never a second one.
	for _, a := range all {
		prefix := prefixOf(a)
		if !prefix.Addr().Is4() || !prefix.IsSingleIP() || isHidden(a) {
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

// HiddenAddress is an IPv4 address that no program takes for the node's. With global scope, systemd-resolved
// would return it for the node's name.
type HiddenAddress struct {
	Links *Links
	Addr  netip.Addr
}

// Add gives the address to a link. An existing address keeps its scope.
func (h HiddenAddress) Add(link netlink.Link) error {
	return h.Links.ns.Route.AddrReplace(link, hiddenAddress(h.Addr))
}

// Convert replaces the global address of an earlier version, if the link has it. It dumps the addresses of all links.
func (h HiddenAddress) Convert(ctx context.Context, link netlink.Link) error {
	all, err := h.Links.ListAddresses(ctx, link)
	outdated := func(a netlink.Addr) bool { return prefixOf(a).Addr() == h.Addr && !isHidden(a) }
	if err != nil || !slices.ContainsFunc(all, outdated) {
		return err
	}
	return h.Links.convertScope(link, h.Addr)
}

func hiddenAddress(addr netip.Addr) *netlink.Addr {
	return &netlink.Addr{IPNet: HostNet(addr), Scope: hiddenScope}
}

// isHidden is false for an address with a peer, which is the stand-in of an interrupted conversion.
func isHidden(a netlink.Addr) bool { return a.Scope == hiddenScope && a.Peer == nil }

// convertScope replaces an address, because the kernel cannot change its scope. A stand-in keeps the
// local route in place meanwhile (fib_del_ifaddr in fib_frontend.c).
func (l *Links) convertScope(link netlink.Link, addr netip.Addr) error {
	standIn := hiddenAddress(addr)
	standIn.Peer = HostNet(standInPeer)
	standIn.Flags |= unix.IFA_F_NOPREFIXROUTE
	if err := ignoring(unix.EEXIST, l.ns.Route.AddrAdd(link, standIn)); err != nil {
		return err
	}
	if err := ignoring(unix.EADDRNOTAVAIL, l.ns.Route.AddrDel(link, hiddenAddress(addr))); err != nil {
		return err
	}
	if err := l.ns.Route.AddrAdd(link, hiddenAddress(addr)); err != nil {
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
