package routetable

import (
	"net/netip"

	"github.com/vishvananda/netlink"
)

// SourceFor returns the source address that the caller's network namespace selects for a destination, or the zero Addr if the
// route cannot be read. Masquerading selects the same address, unless the route has a preferred source.
func SourceFor(destination netip.Addr) netip.Addr {
	routes, err := netlink.RouteGet(destination.AsSlice())
	if err != nil || len(routes) == 0 {
		return netip.Addr{}
	}
	source, _ := netip.AddrFromSlice(routes[0].Src)
	return source.Unmap()
}
