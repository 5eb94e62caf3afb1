package conditions

import (
	"slices"
	"strings"
)

// truncateFairly shortens a sorted list of NAMESPACE/NAME to limit entries, at the expense of the namespaces with
// the most. Directors send a node nothing for a VirtualServer that it does not list, so cutting off the end would
// let an early namespace disable later ones.
func truncateFairly(names []string, limit int) []string {
	if len(names) <= limit {
		return names
	}
	rank, counts := make(map[string]int, len(names)), map[string]int{}
	for _, name := range names {
		namespace, _, _ := strings.Cut(name, "/")
		rank[name] = counts[namespace]
		counts[namespace]++
	}
	kept := slices.SortedStableFunc(slices.Values(names), func(a, b string) int { return rank[a] - rank[b] })[:limit]
	slices.Sort(kept)
	return kept
}
