package topology

import (
	"cmp"
	"net/netip"
	"slices"
)

// KeepChoices orders a node's current addresses so that it keeps the ones that directors know it by. Directors of
// all versions take the first address on their networks, and derive IPVS destinations from it. The first address of
// each network in the previous list therefore leads, in its previous order. The others keep their order in current.
func KeepChoices(current, previous []netip.Prefix) []netip.Prefix {
	chosen := map[netip.Addr]int{}
	for i, p := range previous {
		hides := func(earlier netip.Prefix) bool {
			containsHost := p.IsSingleIP() && earlier.Contains(p.Addr())
			return containsHost || earlier.Masked() == p.Masked()
		}
		if _, found := chosen[p.Addr()]; !found && !slices.ContainsFunc(previous[:i], hides) {
			chosen[p.Addr()] = i - len(previous) // Negative, so that it precedes the zero of all other addresses.
		}
	}
	byChoice := func(a, b netip.Prefix) int { return cmp.Compare(chosen[a.Addr()], chosen[b.Addr()]) }
	return slices.SortedStableFunc(slices.Values(current), byChoice)
}
