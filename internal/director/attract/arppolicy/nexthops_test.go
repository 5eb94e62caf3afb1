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

func TestPossibleNeighbors(t *testing.T) {
	networks := []netip.Prefix{netip.MustParsePrefix("192.0.2.11/24"), netip.MustParsePrefix("2001:db8::11/64")}
	defaults := []netip.Addr{netip.MustParseAddr("198.51.100.1")}
	for name, tc := range map[string]struct {
		hop  string
		want bool
	}{
		"a node":                          {"192.0.2.31", true},
		"an IPv6 node":                    {"2001:db8::31", true},
		"a link-local router":             {"fe80::1", true},
		"a default gateway with onlink":   {"198.51.100.1", true},
		"a node's end of an overlay":      {"10.244.7.0", false},
		"a node's end of an IPv6 overlay": {"fd00:244:7::", false},
	} {
		neighbors := PossibleNeighbors([]netip.Addr{netip.MustParseAddr(tc.hop)}, defaults, networks)
		if got := len(neighbors) == 1; got != tc.want {
			t.Errorf("%s is a possible neighbor: %t, want %t", name, got, tc.want)
		}
	}
}
