package preflight

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// aggregates warns of each pool whose BGP aggregates attract traffic for addresses that the pool does not allow.
// Directors advertise them anyway, because an upstream router may accept only a wide prefix.
func (f *Facts) aggregates() (results []Result) {
	for _, pool := range f.Pools.Items {
		if wide := wideAggregates(&pool.Spec); len(wide) > 0 {
			results = append(results, Result{Name: "BGP aggregates", Status: Warning, Message: fmt.Sprintf(
				"DirectorPool %s advertises %v, which spec.allow covers only in part; use a longer prefix unless no other host is there",
				pool.Name, wide)})
		}
	}
	return results
}

func wideAggregates(spec *v1alpha1.DirectorPoolSpec) (wide []netip.Prefix) {
	if spec.BGP == nil {
		return nil
	}
	var allowed iprange.Ranges
	for _, rule := range spec.Allow {
		allowed = append(allowed, iprange.ParseAll(rule.Addresses)...)
	}
	for _, policy := range spec.BGP.Ranges {
		addresses := iprange.ParseAll(policy.Addresses)
		// Only the aggregates at the ends of a range can exceed it.
		for _, r := range slices.Concat(addresses, allowed) {
			for _, end := range []netip.Addr{r.First(), r.Last()} {
				prefix := aggregateOf(policy.Aggregate, end)
				if prefix.Bits() > 0 && addresses.Contains(end) && allowed.Contains(end) && exceeds(prefix, allowed) {
					wide = append(wide, prefix)
				}
			}
		}
	}
	slices.SortFunc(wide, netip.Prefix.Compare)
	return slices.Compact(wide)
}

func aggregateOf(aggregate *v1alpha1.BGPAggregate, vip netip.Addr) netip.Prefix {
	switch {
	case aggregate == nil:
		return netip.Prefix{}
	case vip.Is4():
		return netip.PrefixFrom(vip, int(aggregate.IPv4PrefixLength)).Masked()
	default:
		return netip.PrefixFrom(vip, int(aggregate.IPv6PrefixLength)).Masked()
	}
}

func exceeds(prefix netip.Prefix, allowed iprange.Ranges) bool {
	return slices.ContainsFunc(allowed.Outside(prefix.Addr()), func(r iprange.Range) bool {
		_, overlaps := r.Within(prefix)
		return overlaps
	})
}
