package service

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// networks are, in order, those that nodes have an address of.
type networks []netip.Prefix

// edge says what an address is that no host of a network can have; empty for all others. A network of
// two addresses has none (RFC 3021).
func (n networks) edge(addr netip.Addr) string {
	for _, network := range n {
		if !network.Contains(addr) || network.Bits() >= addr.BitLen()-1 {
			continue
		}
		switch {
		case addr == network.Addr() && addr.Is4():
			return fmt.Sprintf("the address of the network %s itself", network)
		case addr == network.Addr(): // RFC 4291, 2.6.1
			return fmt.Sprintf("the address of all routers of the network %s", network)
		case addr.Is4() && !network.Contains(addr.Next()):
			return fmt.Sprintf("the broadcast address of the network %s", network)
		}
	}
	return ""
}

// contains says whether a node is on the network of an address.
func (n networks) contains(addr netip.Addr) bool {
	return slices.ContainsFunc(n, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// bound leaves out, of the addresses of an entry, those on the network of no node. Of a range without any
// other the first is kept, to tell of it.
func (n networks) bound(source *ipam.Source, rule *v1alpha1.AllowRule) {
	var within plan.Ranges
	for _, r := range plan.ParseRanges(rule.Addresses) {
		found := false
		for _, network := range n {
			if part, is := r.Within(network); is {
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
