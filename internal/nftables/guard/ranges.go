package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// An interval set (Linux 5.6) is slower than a hash. Each set of single ports therefore has a second
// set for port ranges. The other files write their rules for single ports, and ExtendToRanges
// derives the rules for ranges.

// rangesPrefix starts the name of the second set.
const rangesPrefix = "range-"

// rangeSet returns the second set of a set of single ports.
func rangeSet(single *nftables.Set) *nftables.Set { return nft.RangeSet(rangesPrefix, single) }

// acceptOwnReplies returns the rule that lets replies reach the node's processes. With IPv6 their
// sockets are bound to the VIP, and the port that the kernel chose may be in a range.
func acceptOwnReplies(s Settings) []nft.Rule {
	if !s.Features.Has(Ranges) || s.Missing.HasAny(nft.ModuleConntrack) {
		return nil
	}
	return []nft.Rule{
		nft.IPv6.Rule("replies to local clients", nft.CTStatus.HasAny(nft.StatusSNAT), nft.Accept()),
		// IPVS untracks a reply when it translates it.
		nft.IPv6.Rule("translated replies to local clients",
			nft.IPv6.FromVIP(), nft.Not(nft.IsTagged()), nft.Not(nft.SocketIsWildcard()), nft.Accept()),
	}
}
