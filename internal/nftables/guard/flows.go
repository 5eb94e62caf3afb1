package guard

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Older kernels cannot resize a set, and copying a million flows would take too long. When a limit needs another set,
// its chain therefore keeps looking up flows in the earlier ones, until the limit is removed. They get no new flows,
// and empty as their flows end. The chain's rules are the only record of them.

const (
	// flowTimeout is the default UDP timeout of IPVS.
	flowTimeout = 5 * time.Minute
	// minKnownFlows is the size of the smallest set.
	minKnownFlows = 1 << 20
)

// knownFlows returns a set with room for twice the flows that the rate admits within flowTimeout. Every packet of
// a further flow counts as a new connection. The name has the size instead of the rate, so similar rates share a set.
func knownFlows(k netstate.GuardKey) *nftables.Set {
	needed := 2 * k.Limit.PerSecond * uint32(flowTimeout.Seconds())
	size := uint32(1) << bits.Len32(max(needed, minKnownFlows)-1)
	k.Limit = netstate.Limit{Of: k.Limit.Of}
	name := limitChain(k).Name + "-flows"
	if size > minKnownFlows {
		name += fmt.Sprintf("-%dm", size/minKnownFlows)
	}
	set := connectionSet(nft.FamilyOf(k.VIP), name)
	set.Timeout = flowTimeout
	set.Size = size
	return set
}

// withKnownFlows returns the name of knownFlows, followed by the other names in order and without duplicates.
func withKnownFlows(k netstate.GuardKey, names []string) []string {
	own := knownFlows(k).Name
	others := slices.Compact(slices.Sorted(slices.Values(names)))
	others = slices.DeleteFunc(others, func(name string) bool { return name == own })
	return append([]string{own}, others...)
}

// flowSets holds the names of the sets in which chains look up flows, by the chain's name.
type flowSets map[string][]string

// flowSetsOf reads them for the chain of one limit. A missing chain has none.
func flowSetsOf(conn *nftables.Conn, k netstate.GuardKey) []string {
	chain := limitChain(k).In(inetTable()).Chain
	return slices.DeleteFunc(nft.LookedUpSets(conn, chain), func(set string) bool { return set == chain.Name }) // See recentClients.
}

// readFlowSets reads the chains of the current limits and of those that the changes name.
func (g Guard) readFlowSets(current limits, changes map[netstate.GuardKey]bool) (flowSets, error) {
	chains := map[netstate.GuardKey]bool{}
	for port, limit := range current {
		chains[netstate.GuardKey{VIP: port.VIP, Limit: limit}] = true
	}
	for k := range changes {
		if k.Limits() {
			chains[netstate.GuardKey{VIP: k.VIP, Limit: k.Limit}] = true
		}
	}
	sets := flowSets{}
	if len(chains) == 0 {
		return sets, nil
	}
	conn, done, err := g.namespace().Session()
	if err != nil {
		return nil, err
	}
	defer done()
	for k := range chains {
		sets[limitChain(k).Name] = flowSetsOf(conn, k)
	}
	return sets, nil
}

// inheritedSets returns the sets that the chains of added entries need: their own, and those of their ports' current chains.
func (l limits) inheritedSets(changes map[netstate.GuardKey]bool, sets flowSets) flowSets {
	inherited := flowSets{}
	for k, desired := range changes {
		if !desired || !k.Limits() {
			continue
		}
		chain := limitChain(k).Name
		inherited[chain] = append(inherited[chain], sets[chain]...)
		if current, exists := l[serviceOf(k)]; exists {
			k.Limit = current
			inherited[chain] = append(inherited[chain], sets[limitChain(k).Name]...)
		}
	}
	return inherited
}
