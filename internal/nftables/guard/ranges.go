package guard

import (
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// An interval set (Linux 5.6) is slower than a hash. Each set of single ports therefore has a second
// set for port ranges. The other files write their rules for single ports, and extendToRanges
// derives the rules for ranges.

// rangesPrefix starts the name of the second set.
const rangesPrefix = "range-"

// hasRangeSet reports whether a set is keyed by address, protocol and port, and may need ranges.
func hasRangeSet(name string) bool {
	return slices.Contains([]string{"services", "marks", "internal", "masqueraded", "remote", "stateful", restrictedSet, repliesSet}, strings.TrimRight(name, "46"))
}

// rangeSet returns the second set of a set of single ports.
func rangeSet(single *nftables.Set) *nftables.Set {
	s := *single
	s.Name, s.Interval, s.Concatenation = rangesPrefix+s.Name, true, true
	return &s
}

// setFor returns the full name of the set for an entry's family and kind of port.
func setFor(base string, k netstate.GuardKey) string {
	if k.EndPort != 0 {
		base = rangesPrefix + base
	}
	return base + nft.FamilyOf(k.VIP).Version
}

// extendToRanges makes each lookup of a port cover ranges too. A rule that requires a port to be in a
// set is repeated for the second set, and one that requires its absence checks both.
func extendToRanges(t *nft.Table) {
	for i := range t.Chains {
		var rules []nft.Rule
		for _, r := range t.Chains[i].Rules {
			rules = append(rules, withRanges(r)...)
		}
		t.Chains[i].Rules = rules
	}
}

func withRanges(r nft.Rule) []nft.Rule {
	single, ranged, repeat := nft.Rule{Comment: r.Comment}, nft.Rule{Comment: r.Comment + ", for ranges"}, false
	for _, e := range r.Exprs {
		single.Exprs = append(single.Exprs, e)
		if lookup, ok := e.(*expr.Lookup); ok && hasRangeSet(lookup.SetName) {
			second := *lookup
			second.SetName = rangesPrefix + lookup.SetName
			e, repeat = &second, repeat || !lookup.Invert
			if lookup.Invert {
				single.Comment, single.Exprs = r.Comment+", with ranges", append(single.Exprs, e)
			}
		}
		ranged.Exprs = append(ranged.Exprs, e)
	}
	if repeat {
		return []nft.Rule{single, ranged}
	}
	return []nft.Rule{single}
}

// acceptOwnReplies returns the rule that lets replies reach the node's processes. With IPv6 their
// sockets are bound to the VIP, and the port that the kernel chose may be in a range.
func acceptOwnReplies(s Settings) []nft.Rule {
	if !s.Features.Has(Ranges) || s.Missing.HasAny(nft.ModuleConntrack) {
		return nil
	}
	return []nft.Rule{
		nft.IPv6.Rule("replies to local clients", nft.ConntrackHasBits(expr.CtKeySTATUS, nft.StatusSNAT), nft.Accept()),
		// IPVS untracks a reply when it translates it.
		nft.IPv6.Rule("translated replies to local clients", nft.IPv6.IsVIP(nft.IPv6.Source), nft.Not(nft.IsTagged()), nft.Not(nft.SocketIsWildcard()), nft.Accept()),
	}
}
