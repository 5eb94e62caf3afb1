package arppolicy

import (
	"net/netip"
	"slices"
)

// maxRouters is the number of unidentified next hops on a link above which they count as nodes. The nodes
// are unknown until the API server answers, and no node reports a link-local address.
const maxRouters = 16

// PossibleNeighbors returns the next hops that can be on a link with these networks. A node also has next hops on other
// interfaces, such as one for each node of an overlay network. An announcement for such a host would be a broadcast
// that nothing answers. Only a default gateway is commonly outside the networks of its link.
func PossibleNeighbors(hops, defaults []netip.Addr, networks []netip.Prefix) (neighbors []netip.Addr) {
	for _, hop := range hops {
		inNetwork := slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(hop) })
		if inNetwork || hop.IsLinkLocalUnicast() || slices.Contains(defaults, hop) {
			neighbors = append(neighbors, hop)
		}
	}
	return neighbors
}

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
