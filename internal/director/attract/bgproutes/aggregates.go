package bgproutes

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// aggregates keeps a route in a table for as long as it covers a VIP.
type aggregates struct {
	of map[netip.Addr]aggregate
	// counts has the number of VIPs by aggregate and policy. If ranges share an aggregate, the first one's policy applies.
	counts map[netip.Prefix]map[int]int
}

type aggregate struct {
	route  netip.Prefix
	policy int
}

func newAggregates() aggregates {
	return aggregates{of: map[netip.Addr]aggregate{}, counts: map[netip.Prefix]map[int]int{}}
}

// set replaces the aggregate of a VIP. An invalid route stands for none.
func (a aggregates) set(t *table, vip netip.Addr, next aggregate) {
	before, had := a.of[vip]
	delete(a.of, vip)
	if next.route.IsValid() {
		a.of[vip] = next
		a.count(t, next, 1)
	}
	if had {
		a.count(t, before, -1)
	}
}

func (a aggregates) count(t *table, of aggregate, change int) {
	counts := a.counts[of.route]
	if counts == nil {
		counts = map[int]int{}
		a.counts[of.route] = counts
	}
	counts[of.policy] += change
	if counts[of.policy] == 0 {
		delete(counts, of.policy)
	}
	if len(counts) == 0 {
		delete(a.counts, of.route)
		t.remove(of.route)
		return
	}
	// It follows group 0, because it may cover VIPs that need a single director.
	t.set(of.route, class{family: bgp.FamilyOf(of.route.Addr()), policy: slices.Min(slices.Collect(maps.Keys(counts))), aggregate: true})
}
