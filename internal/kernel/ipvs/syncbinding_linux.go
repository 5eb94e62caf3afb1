package ipvs

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

var errNoIPv4Address = errors.New("has no IPv4 address")

// syncLink is the interface of the daemons. It is zero if that is missing or down.
type syncLink struct {
	name  string
	index int
	// ipv4 is the address that the kernel selects (inet_select_addr in net/ipv4/devinet.c).
	ipv4 netip.Addr
	ipv6 []netip.Addr
}

// readLink returns an interface, or why no daemon can start on it.
func (s *Syncer) readLink(ctx context.Context, name string) (syncLink, error) {
	link, err := s.links.ByName(name)
	if err != nil {
		return syncLink{}, err
	}
	if link.Attrs().RawFlags&unix.IFF_UP == 0 {
		return syncLink{}, fmt.Errorf("cannot synchronize connections: interface %s is down", name)
	}
	addrs, err := netns.Dump(ctx, "listing addresses", func() ([]netlink.Addr, error) {
		return s.table.ns.Route.AddrList(link, netlink.FAMILY_ALL)
	})
	if err != nil {
		return syncLink{}, err
	}
	found := syncLink{name: name, index: link.Attrs().Index}
	for _, a := range addrs {
		selectable := a.Flags&unix.IFA_F_SECONDARY == 0 && a.Scope == unix.RT_SCOPE_UNIVERSE
		switch addr := netdev.FromIP(a.IP).Unmap(); {
		case addr.Is6():
			found.ipv6 = append(found.ipv6, addr)
		case selectable && !found.ipv4.IsValid():
			found.ipv4 = addr
		}
	}
	return found, nil
}

// usesIPv6 chooses the address family of the daemons. running is the group of those that run, if any,
// and peers are the addresses that the other directors send from.
//
// IPv4 has priority, because all directors must choose the same family. An address can be missing for a while,
// as during a DHCP outage. A director therefore stays with IPv4 as long as the rest of the pool does.
func usesIPv6(link syncLink, running netip.Addr, peers []netip.Addr) bool {
	peersUse4, peersUse6 := slices.ContainsFunc(peers, netip.Addr.Is4), slices.ContainsFunc(peers, netip.Addr.Is6)
	switch {
	case link.ipv4.IsValid():
		return false
	case running.Is6():
		return true
	case !slices.ContainsFunc(link.ipv6, netip.Addr.IsGlobalUnicast):
		// An interface on an IPv4 network has a link-local address too.
		return false
	case running.Is4():
		return peersUse6 && !peersUse4
	default:
		return peersUse6 || !peersUse4
	}
}

// binding is the interface index and address of a daemon. The daemon stops working if they change.
type binding struct {
	link   int
	source netip.Addr
}

// moved reports whether a daemon's binding is outdated. The backup daemon needs no address.
func (p binding) moved(role syncRole, record undo.Daemon) bool {
	newSource := role == syncMaster && p.source != record.Source
	return p.link != record.Link || newSource
}

// bindingOf returns what a new daemon for a group would bind to, or why it could not start. recorded is
// the source of the last master daemon.
func (s *Syncer) bindingOf(link syncLink, group, recorded netip.Addr) (binding, error) {
	if group.Is4() {
		if !link.ipv4.IsValid() {
			return binding{}, fmt.Errorf("cannot synchronize connections in the group %s: interface %s %w", group, link.name, errNoIPv4Address)
		}
		return binding{link.index, link.ipv4}, nil
	}
	routes, err := s.table.ns.Lookups.RouteGetWithOptions(group.AsSlice(), &netlink.RouteGetOptions{OifIndex: link.index})
	if err != nil {
		return binding{}, fmt.Errorf("cannot synchronize connections: looking up the route to %s on interface %s: %w", group, link.name, err)
	}
	if len(routes) == 0 || routes[0].Src == nil {
		return binding{}, fmt.Errorf("cannot synchronize connections: interface %s has no usable IPv6 address", link.name)
	}
	source := netdev.FromIP(routes[0].Src)
	// The kernel selects a global address only while duplicate address detection withholds the link-local one.
	if !source.IsLinkLocalUnicast() && recorded.IsLinkLocalUnicast() && slices.Contains(link.ipv6, recorded) {
		return binding{}, fmt.Errorf("cannot synchronize connections: address %s of interface %s is tentative", recorded, link.name)
	}
	return binding{link.index, source}, nil
}
