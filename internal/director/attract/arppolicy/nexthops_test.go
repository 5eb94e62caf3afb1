package arppolicy

import (
	"net/netip"
	"slices"
	"testing"
)

func TestSplitNextHops(t *testing.T) {
	hosts := func(first, last byte) (addrs []netip.Addr) {
		for n := first; n <= last; n++ {
			addrs = append(addrs, netip.AddrFrom4([4]byte{192, 0, 2, n}))
		}
		return addrs
	}
	for name, tc := range map[string]struct{ known, routers, nodes []netip.Addr }{
		"a static route's router stays":  {known: hosts(3, 30), routers: hosts(1, 2), nodes: hosts(3, 30)},
		"a node is the default gateway":  {known: hosts(1, 30), routers: hosts(1, 1), nodes: hosts(2, 30)},
		"the nodes are not known at all": {routers: hosts(1, 1), nodes: hosts(2, 30)},
	} {
		routers, nodes := SplitNextHops(hosts(1, 30), hosts(1, 1), func(addr netip.Addr) bool { return slices.Contains(tc.known, addr) })
		if !slices.Equal(routers, tc.routers) || !slices.Equal(nodes, tc.nodes) {
			t.Errorf("%s: routers %v and nodes %v, want %v and %v", name, routers, nodes, tc.routers, tc.nodes)
		}
	}
}
