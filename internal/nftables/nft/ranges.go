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
// A rule may have only one such lookup. suffix is appended to the comment of a repeated rule.
func (t *Table) ExtendToRanges(prefix, suffix string) {
	rangeSets := map[string]string{}
	for _, s := range t.Sets {
		if single, found := strings.CutPrefix(s.Set.Name, prefix); found {
			rangeSets[single] = s.Set.Name
		}
	}
	for i := range t.Chains {
		var rules []Rule
		for _, r := range t.Chains[i].Rules {
			rules = append(rules, r.withRanges(rangeSets, suffix)...)
		}
		t.Chains[i].Rules = rules
	}
}

func (r Rule) withRanges(rangeSets map[string]string, suffix string) []Rule {
	for at, e := range r.Exprs {
		lookup, ok := e.(*expr.Lookup)
		if !ok || rangeSets[lookup.SetName] == "" {
			continue
		}
		second := *lookup
		second.SetName = rangeSets[lookup.SetName]
		if lookup.Invert {
			return []Rule{NewRule(r.Comment+", with ranges", r.Exprs[:at+1], Expr{&second}, r.Exprs[at+1:])}
		}
		return []Rule{r, NewRule(r.Comment+suffix, r.Exprs[:at], Expr{&second}, r.Exprs[at+1:])}
	}
	return []Rule{r}
}
