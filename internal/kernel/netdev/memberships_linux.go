package netdev

import (
	"errors"
	"fmt"
	"net/netip"
)

// Memberships manages multicast memberships that outlive the process.
type Memberships struct{ Links *Links }

// membershipPrefix is part of the discard prefix (RFC 6666), so no host solicits its addresses.
var membershipPrefix = netip.MustParsePrefix("100::4c56:5300:0:0/104")

// Join keeps an interface in the solicited-node groups of the IPv6 VIPs until it goes down.
// A socket's memberships would end with the process. The kernel joins the group of a proxy entry,
// and the group depends only on the last 24 bits of the address.
func (m Memberships) Join(name string, vips []netip.Addr) error {
	link, err := m.Links.ByName(name)
	if err != nil {
		return err
	}
	for _, vip := range vips {
		if vip.Is4() {
			continue
		}
		if err := m.Links.ns.Route.NeighSet(proxyEntry(link, membershipOf(vip))); err != nil {
			return fmt.Errorf("joining the multicast group of %s: %w", vip, err)
		}
	}
	return nil
}

func membershipOf(vip netip.Addr) netip.Addr {
	addr := membershipPrefix.Addr().As16()
	copy(addr[13:], vip.AsSlice()[13:])
	return netip.AddrFrom16(addr)
}

// Leave undoes all calls of Join for an interface, except for the groups of some VIPs.
func (m Memberships) Leave(name string, except ...netip.Addr) error {
	link, err := m.Links.ByName(name)
	if errors.Is(err, ErrNoLink) {
		return nil
	}
	if err != nil {
		return err
	}
	kept := map[netip.Addr]bool{}
	for _, vip := range except {
		if vip.Is6() {
			kept[membershipOf(vip)] = true
		}
	}
	entries, err := m.Links.listProxies()
	for _, entry := range entries {
		addr := FromIP(entry.IP)
		isMembership := entry.LinkIndex == link.Attrs().Index && membershipPrefix.Contains(addr)
		if isMembership && !kept[addr] {
			err = errors.Join(err, m.Links.deleteProxy(link, addr))
		}
	}
	return err
}
