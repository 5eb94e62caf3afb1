package nft

import (
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// RangeSet returns the interval set that complements a set of single ports. Such a set needs Linux 5.6,
// and is slower than a hash.
func RangeSet(prefix string, single *nftables.Set) *nftables.Set {
	s := *single
	s.Name = prefix + s.Name
	s.Interval = true
	s.Concatenation = true
	return &s
}

// ExtendToRanges makes each lookup also cover the RangeSet with this prefix, if the table has one. A rule
// that requires a port to be in a set is repeated, and one that requires its absence checks both sets.
// A rule may have only one such lookup, of an address, a protocol and a port.
func (t *Table) ExtendToRanges(prefix string) {
	rangeSets := map[string]string{}
	for _, s := range t.Sets {
		if single, found := strings.CutPrefix(s.Set.Name, prefix); found {
			rangeSets[single] = s.Set.Name
		}
	}
	for i := range t.Chains {
		var rules []Rule
		for _, r := range t.Chains[i].Rules {
			rules = append(rules, r.withRanges(rangeSets)...)
		}
		t.Chains[i].Rules = rules
	}
}

func (r Rule) withRanges(rangeSets map[string]string) []Rule {
	for at, e := range r.Exprs {
		lookup, ok := e.(*expr.Lookup)
		if !ok || rangeSets[lookup.SetName] == "" {
			continue
		}
		second := *lookup
		second.SetName = rangeSets[lookup.SetName]
		// nft 1.0.6 compiles this lookup to a byte order conversion that new kernels reject.
		const keyParts = 3
		start := All(r.Exprs[:at-keyParts], SkipInCopies(), r.Exprs[at-keyParts:at])
		if lookup.Invert {
			return []Rule{NewRule(r.Comment+", with ranges", start, Expr{lookup, &second}, r.Exprs[at+1:])}
		}
		return []Rule{r, NewRule(r.Comment+", for ranges", start, Expr{&second}, r.Exprs[at+1:])}
	}
	return []Rule{r}
}
