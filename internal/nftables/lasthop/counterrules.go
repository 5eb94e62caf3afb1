package lasthop

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// describeCounters returns the table of Counters for one family.
func describeCounters(f nft.Family, singles, ranges []nftables.SetElement) nft.Table {
	table := countersTable(f)
	t := nft.NewTable(table)
	for _, name := range counterNames {
		t.Sets = append(t.Sets, nft.Set{Set: counterSet(f, name), Elements: singles, Exclusive: true})
		if len(ranges) > 0 {
			t.Sets = append(t.Sets, nft.Set{Set: rangeSet(counterSet(f, name)), Elements: ranges, Exclusive: true})
		}
	}
	count := nft.ChainSpec{Name: "count"}
	t.AddChain(table, count, countingRules(f, len(ranges) > 0)...)
	// The counters have their own table and base chains. In the last hop's table they would cost slightly less,
	// but each new agent replaces that table, and would reset them.
	//
	// The output chain has already counted packets that arrive on lo.
	t.AddChain(table, nft.ChainSpec{Name: "prerouting", Hook: nftables.ChainHookPrerouting, Priority: countPriority},
		nft.NewRule("translated", nft.IsDNATed(), nft.IIF.IsNot(nft.LoopbackIndex), count.Goto()))
	t.AddChain(table, nft.ChainSpec{Name: "output", Hook: nftables.ChainHookOutput, Priority: countPriority},
		nft.NewRule("translated", nft.IsDNATed(), count.Goto()))
	return t
}

// countingRules look packets up in the sets, which increments the counters of the elements.
func countingRules(f nft.Family, hasRanges bool) (rules []nft.Rule) {
	fromPod := nft.Key(f.OriginalDaddr(), nft.L4Proto, nft.OriginalDPort(), f.Saddr(), nft.SPort)
	toPod := nft.Key(f.OriginalDaddr(), nft.L4Proto, nft.OriginalDPort(), f.Daddr(), nft.DPort)
	// nft 1.0.6 cannot load a key with the original port.
	isReply := nft.All(nft.IsReply(), nft.SkipInCopies())
	isRequest := nft.All(nft.Not(nft.IsReply()), nft.SkipInCopies())
	isFirst := nft.Not(nft.CTStatus.HasAny(nft.StatusConfirmed))
	if !hasRanges {
		return []nft.Rule{
			nft.NewRule("replies", isReply, fromPod.In(sentSet+f.Version), nft.Accept()),
			nft.NewRule("requests and connections", isRequest, toPod.In(receivedSet+f.Version), isFirst, toPod.In(connectionsSet+f.Version)),
		}
	}
	// Packets of single ports leave the chain before the slower lookups.
	for _, prefix := range []string{"", rangesPrefix} {
		rules = append(rules,
			nft.NewRule("replies", isReply, fromPod.In(prefix+sentSet+f.Version), nft.Accept()),
			nft.NewRule("connections", isFirst, nft.SkipInCopies(), toPod.In(prefix+connectionsSet+f.Version)),
			nft.NewRule("requests", isRequest, toPod.In(prefix+receivedSet+f.Version), nft.Accept()))
	}
	return rules
}
