package routetable

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// IsLocal reports whether the node has an address, as a director has its VIPs.
func (r *Replies) IsLocal(addr netip.Addr) (bool, error) {
	reach, err := lookUp(r.ns, addr)
	return reach.Local, err
}

// Asymmetric6 reports whether remote IPv6 clients arrive on one of Uplinks although the default route does not use it.
func (r *Replies) Asymmetric6(link string) (bool, error) {
	others := slices.DeleteFunc(slices.Clone(r.links), func(u uplink) bool { return u.name != link || !u.addr.Is6() })
	others, err := r.withoutDefault(others)
	if err != nil {
		return false, err
	}
	routes, err := r.returnRoutes(others)
	return routes[link][netlink.FAMILY_V6] != nil, err
}
