package arppolicy

import (
	"net/netip"
	"slices"
)

// maxRouters is the number of unidentified next hops on a link above which they count as nodes. The nodes
// are unknown until the API server answers, and no node reports a link-local address.
const maxRouters = 16

// SplitNextHops divides the next hops on one link into routers and nodes. The director's own routes and those
// of network plugins lead through every node. A default gateway is a router, even if it is also a node.
func SplitNextHops(hops, defaults []netip.Addr, isNode func(netip.Addr) bool) (routers, nodes []netip.Addr) {
	var unidentified []netip.Addr
	for _, hop := range hops {
		switch {
		case slices.Contains(defaults, hop):
			routers = append(routers, hop)
		case isNode(hop):
			nodes = append(nodes, hop)
		default:
			unidentified = append(unidentified, hop)
		}
	}
	if len(unidentified) > maxRouters {
		return routers, append(nodes, unidentified...)
	}
	return append(routers, unidentified...), nodes
}
