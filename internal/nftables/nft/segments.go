package nft

import (
	"time"

	"github.com/google/nftables"
)

// Conntrack takes a TCP segment for invalid if it lies outside the window of a working connection. But so it does for the
// FIN of a connection that it no longer knows, and without nf_conntrack_tcp_loose for all its segments. Only that second
// kind is retransmitted, and needs a reset.

const invalidSegments = "invalid-segments"

// InvalidSegmentSet returns the set that IsFirstTransmission needs in a table. Its timeout covers keepalives.
func InvalidSegmentSet(table *nftables.Table) Set {
	word := nftables.TypeMark
	return Set{Set: &nftables.Set{
		Table: table, Name: invalidSegments, KeyType: nftables.MustConcatSetType(word, word, word),
		Dynamic: true, HasTimeout: true, Timeout: 90 * time.Second, Size: 4096,
	}}
}

// IsFirstTransmission records a segment's ports and sequence numbers, and matches unless they were known or the set is full.
// It ignores resets, which get no reply in any case. Stray ones are common, and would fill the set.
func IsFirstTransmission() Expr {
	segment := Key(TransportHeader.Uint32(0), TransportHeader.Uint32(4), TransportHeader.Uint32(8))
	return All(TCPFlagsAre(TCPRST, 0), SkipInCopies(), segment.NotIn(invalidSegments), SameKey().AddTo(invalidSegments, DefaultTimeout))
}
