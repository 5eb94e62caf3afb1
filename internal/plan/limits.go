package plan

import (
	"cmp"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	// maxEntries bounds the destinations and checks of one VirtualServer. The CRD bounds each list, but memory
	// grows with their product.
	maxEntries = 1 << 18
	// bytesPerEntry is the length of a check's settings that counts as one more entry. A checkpoint repeats the
	// settings for each destination.
	bytesPerEntry = 256
)

// maxServers returns how many real servers fit beside the claim's addresses, ports and checks.
func maxServers(c *claim) int {
	entries := 1
	for i := range c.checks {
		entries += 1 + len(c.checks[i].question.String())/bytesPerEntry
	}
	return maxEntries / (len(c.addresses) * len(c.ports) * entries)
}

// checkSize refuses a claim that has no room for its listed real servers, or for a single pod.
func checkSize(c *claim) *refusal {
	if limit := maxServers(c); max(len(c.realServers), 1) > limit {
		return refuse(v1alpha1.ReasonTooLarge, "with %d addresses, %d ports and its health checks it can have %d real servers; split it",
			len(c.addresses), len(c.ports), limit)
	}
	return nil
}

// limitServers keeps the candidates that fit, in their order, and prefers those that can receive connections.
// Scaling up therefore never takes a VirtualServer down. One more stays, left out, to show the limit in the status.
func limitServers(c *claim, all []*candidate) []*candidate {
	limit := maxServers(c)
	if len(all) <= limit {
		return all
	}
	ranked := slices.SortedStableFunc(slices.Values(all), func(a, b *candidate) int {
		return cmp.Or(compareBools(a.source != static, b.source != static), cmp.Compare(a.eagerness(), b.eagerness()))
	})
	ranked[limit].left = refuse(v1alpha1.ReasonTooLarge,
		"with its addresses, ports and health checks the VirtualServer can have %d real servers; %d are left out", limit, len(all)-limit)
	kept := make(map[*candidate]bool, limit+1)
	for _, server := range ranked[:limit+1] {
		kept[server] = true
	}
	return slices.DeleteFunc(all, func(server *candidate) bool { return !kept[server] })
}
