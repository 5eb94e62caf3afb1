package director

import "github.com/lvs-operator/lvs-operator/internal/director/peers"

// Aliases for callers that do not import package peers yet.
type (
	// Peer is peers.Peer.
	Peer = peers.Peer
	// Rank is peers.Rank.
	Rank = peers.Rank
)
