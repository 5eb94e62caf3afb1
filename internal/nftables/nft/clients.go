package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// MaxComparedRanges is the number of ranges whose rules cost about as much as one set lookup.
const MaxComparedRanges = 4

// DropClients returns all rules of a regular chain that drops the packets of the clients, and returns for any
// other packet. The ranges may overlap, and may be in any order.
//
// The chain has one rule for each range, from which DroppedClients reads it back. If there are many, two set
// lookups precede them and decide every packet. Both act only on a match, so the result stays the same while a set
// appears empty: a kernel may activate a new rule before the elements of its interval set (nft_set_commit_update
// in nf_tables_api.c).
func (f Family) DropClients(clients []netstate.ClientRange) []Rule {
	var rules []Rule
	if len(clients) > MaxComparedRanges {
		refused := boundariesOf(clients)
		if admitted := f.complement(refused); len(admitted) > 0 {
			rules = append(rules, f.Rule("all admitted clients", f.sourceWithin(admitted), Return()))
		}
		rules = append(rules, f.Rule("all refused clients", f.sourceWithin(refused), Drop()))
	}
	for _, refused := range clients {
		first, last, _ := refused.Bounds()
		rules = append(rules, NewRule("refused clients", f.Saddr().Between(first, last), Drop()))
	}
	return rules
}

// DroppedClients returns the sorted ranges of rules that DropClients has made.
func DroppedClients(rules []*nftables.Rule) []netstate.ClientRange {
	var clients []netstate.ClientRange
	for _, r := range rules {
		for _, e := range r.Exprs {
			if within, ok := e.(*expr.Range); ok {
				clients = append(clients, netstate.NewClientRange(ParseAddress(within.FromData), ParseAddress(within.ToData)))
			}
		}
	}
	slices.Sort(clients)
	return clients
}

// boundaries are the ascending keys of an interval set: the first address of each interval, and the address that
// follows its last. An interval that includes the family's highest address has only the former.
type boundaries []netip.Addr

// boundariesOf merges the ranges that overlap or touch, because the kernel rejects overlapping intervals.
func boundariesOf(clients []netstate.ClientRange) boundaries {
	type interval struct{ first, last netip.Addr }
	intervals := make([]interval, len(clients))
	for i, c := range clients {
		intervals[i].first, intervals[i].last, _ = c.Bounds()
	}
	slices.SortFunc(intervals, func(a, b interval) int { return a.first.Compare(b.first) })
	var keys boundaries
	for _, next := range intervals {
		end := next.last.Next()
		if n := len(keys); n == 0 || keys[n-1].Less(next.first) {
			keys = append(keys, next.first, end)
		} else if !next.last.Less(keys[n-1]) {
			keys[n-1] = end
		}
		if !end.IsValid() {
			return keys[:len(keys)-1]
		}
	}
	return keys
}

// complement returns the intervals of all other addresses. There must be at least one key.
func (f Family) complement(keys boundaries) boundaries {
	if keys[0].IsUnspecified() {
		return keys[1:]
	}
	return slices.Concat(boundaries{ParseAddress(make([]byte, f.AddressLen))}, keys)
}

// sourceWithin is "ip saddr { first-last, ... }".
func (f Family) sourceWithin(keys boundaries) Expr {
	lookup := literal{
		Lookup: &expr.Lookup{SourceRegister: firstRegister},
		set:    nftables.Set{Name: "__set%d", KeyType: f.AddressType, Interval: true},
	}
	for i, key := range keys {
		lookup.elements = append(lookup.elements, nftables.SetElement{Key: key.AsSlice(), IntervalEnd: i%2 == 1})
	}
	return f.Saddr().then(lookup)
}
