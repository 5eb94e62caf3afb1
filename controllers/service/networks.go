package service

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// networks are the networks of all nodes, sorted.
type networks []netip.Prefix

// describeSpecial describes an address that no host can have, such as a broadcast address, and
// returns "" for any other. A network of two addresses has none (RFC 3021).
func (n networks) describeSpecial(addr netip.Addr) string {
	for _, network := range n {
		if !network.Contains(addr) || network.Bits() >= addr.BitLen()-1 {
			continue
		}
		switch {
		case addr == network.Addr() && addr.Is4():
			return fmt.Sprintf("the network address of %s", network)
		case addr == network.Addr(): // RFC 4291, 2.6.1
			return fmt.Sprintf("the subnet-router anycast address of %s", network)
		case addr.Is4() && !network.Contains(addr.Next()):
			return fmt.Sprintf("the broadcast address of %s", network)
		}
	}
	return ""
}

// contains reports whether a node is on the network of an address.
func (n networks) contains(addr netip.Addr) bool {
	return slices.ContainsFunc(n, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// restrict limits a source to the addresses on the networks of nodes. Of a range that is entirely
// outside, it keeps the first address, so that a problem can name it.
func (n networks) restrict(source *ipam.Source, ranges iprange.Ranges) {
	var within iprange.Ranges
	for _, r := range ranges {
		found := false
		for _, network := range n {
			if part, ok := r.Within(network); ok {
				within, found = append(within, part), true
			}
		}
		if !found {
			first, _ := r.Within(netip.PrefixFrom(r.First(), r.First().BitLen()))
			within = append(within, first)
		}
	}
	source.Reaches = n.contains
	source.Addresses = func(family ipam.Family) iter.Seq[netip.Addr] { return inFamily(within, family) }
}
