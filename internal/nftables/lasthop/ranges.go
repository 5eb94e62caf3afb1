package lasthop

import (
	"net/netip"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Each set of ports has an interval set for ranges. Its lookups are slower, so they come second,
// and they exist only while the node has a range.

const rangesPrefix = "ranges-"

// rangeSet returns the interval set that belongs to a set of single ports.
func rangeSet(single *nftables.Set) *nftables.Set { return nft.RangeSet(rangesPrefix, single) }

// rangeSets returns the interval sets of the table.
func rangeSets() (sets []nft.Set) {
	for _, f := range nft.Families {
		for _, single := range []*nftables.Set{deliveredSet(f), localSet(f), chainMap(f), divertedMap(f), statelessSet(f)} {
			sets = append(sets, nft.Set{Set: rangeSet(single)})
		}
	}
	return sets
}

// portElement returns the element for ports of a VIP, and the set that holds it: single, or its
// interval set. In a verdict map, the element leads to chain.
func portElement(single *nftables.Set, vip netip.Addr, ports netstate.PortRange, chain *nftables.Chain) (*nftables.Set, nftables.SetElement) {
	element := nftables.SetElement{Key: nft.ServiceKey(vip, ports.Protocol, ports.First)}
	if chain != nil {
		element.VerdictData = nft.ChainSpec{Name: chain.Name}.GotoVerdict()
	}
	if ports.First == ports.Last {
		return single, element
	}
	element.KeyEnd = nft.ServiceKey(vip, ports.Protocol, ports.Last)
	return rangeSet(single), element
}
