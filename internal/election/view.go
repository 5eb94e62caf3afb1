package election

import (
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// MaxDecisionAge is the maximum age of a Decision that a director may act on. The caller must enforce
// it, or a process that stalled would answer for VIPs that it has lost. A holder also treats its
// Lease as expired this much earlier than its peers do.
const MaxDecisionAge = liveness.MaxPause

// View is the complete input of a decision. All its times are by the local clock.
type View struct {
	Now time.Time
	// LeaseDuration is the pool's setting. The holder renews after a third of it.
	LeaseDuration time.Duration
	// Group is the name of the group's Lease, which is unique across pools.
	Group      string
	Preemption Preemption
	Self       Self
	// Peers are the other live directors of the pool.
	Peers   []Peer
	Lease   Lease
	Contact APIContact
	Own     Own
	// PeerAnnouncedAt is when a peer last announced a VIP of the group on the L2 network.
	PeerAnnouncedAt time.Time
	// PeerReports is empty without gossip.
	PeerReports PeerReports
	Network     Network
}

// Self describes the director that decides.
type Self struct {
	// Node is the node name, which is written as holderIdentity.
	Node string
	// Instance is the pod's UID. See InstanceAnnotation.
	Instance string
	// Terminating means that the director is shutting down and gives up the group.
	Terminating bool
	Candidacy
	Local
}

// Candidacy describes whether a director can take a group, and how it ranks.
type Candidacy = liveness.Candidacy

// Local holds the inputs about this director that its peers do not receive.
type Local struct {
	// Unfit means that the director cannot forward any VIP: its link is down, or its kernel rejects
	// changes. An unfit holder hands over to any candidate.
	Unfit bool
	// ImpairedGrace, if not zero, replaces the time for which an impaired holder keeps its group.
	ImpairedGrace time.Duration
	// Successors, if not empty, are the only peers that do not share the impairment.
	Successors NodeSet
	// Rack is the director's rack, and ActiveRack that of the group's last holder. Both are empty without racks.
	Rack, ActiveRack string
	// Held is the number of the pool's Leases that the director holds.
	Held int
	// PeersUnknown means that neither the API server nor the checkpoint has listed the peers yet.
	PeersUnknown bool
	// Rebalance means that Distribution.GroupToRequest chose this group.
	Rebalance bool
}

// NodeSet is a comparable set of node names.
type NodeSet string

// NewNodeSet returns the set of some nodes.
func NewNodeSet(nodes []string) NodeSet { return NodeSet(strings.Join(nodes, " ")) }

func (s NodeSet) has(node string) bool { return slices.Contains(strings.Fields(string(s)), node) }

// Peer is another live director of the pool. Rack and Held are as in Local.
type Peer struct {
	Node, Rack string
	Candidacy
	Held int
}

// Preemption controls whether a director requests a group from a holder of lower priority, or from
// one of equal priority that holds more groups.
type Preemption struct {
	Never bool
	// Delay is how long a director must have been a candidate before it requests a group.
	Delay time.Duration
}

// Own is the history of this process. A zero time means that the event has not happened, or that
// the condition does not hold.
type Own struct {
	// Announcing is the outcome of the previous decision.
	Announcing bool
	// Anticipating is its Decision.Anticipated, which does not count as Announcing.
	Anticipating bool
	// Restored means that the checkpoint names this node as active, and no Lease was seen since.
	Restored bool
	// Rebooted means that the process has started without a checkpoint, and has not tried to hold the Lease since.
	Rebooted bool
	// Epoch is the highest epoch of any Lease, checkpoint or own provisional claim.
	Epoch int64
	// PeerEpoch is the highest epoch that a peer has claimed by gossip.
	PeerEpoch int64
	// ClaimedEpoch is the epoch of the Claim that this director currently publishes, or zero.
	ClaimedEpoch   int64
	CandidateSince time.Time
	// PeersKnownSince is when Local.PeersUnknown ended.
	PeersKnownSince time.Time
	// LeaseSeenAt is when the Lease was first observed after the last failed request. A later
	// change of the Lease shows that its holder is alive.
	LeaseSeenAt time.Time
	// APIPartitionSince is since when a live candidate reaches the API server and this director
	// does not.
	APIPartitionSince time.Time

	Stalls      liveness.Stalls
	Renewal     Renewal
	Handover    HandoverProgress
	Moves       MoveLimiter
	Provisional ProvisionalClaim
	Damping     Damping
}
