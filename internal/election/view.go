package election

import "time"

// MaxDecisionAge is the maximum age of a Decision that a director may act on. The caller must enforce
// it, or a process that stalled would answer for VIPs that it has lost. A holder also treats its
// Lease as expired this much earlier than its peers do.
const MaxDecisionAge = 150 * time.Millisecond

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
}

// Candidacy describes whether a director can take a group, and how it ranks.
type Candidacy struct {
	// Candidate means that services are programmed, real servers are checked and the link is up.
	// Only a candidate takes another node's Lease; a holder need not be one to keep its own.
	Candidate bool
	// Unfit means that the director cannot forward any VIP: its link is down, or its kernel rejects
	// changes. An unfit holder hands over to any candidate.
	Unfit bool
	// Impaired means that the kernel rejects some of the VIPs, the node's firewall drops clients, or
	// a secondary interface has failed. Like Cold, Cordoned and Excluded, it lowers the rank but does
	// not prevent a takeover.
	Impaired bool
	// ImpairedGrace, if not zero, replaces the time for which an impaired holder keeps its group.
	ImpairedGrace time.Duration
	// Cold means that connection sync has not caught up, so a takeover would reset connections.
	Cold bool
	// Cordoned means that the node is about to be drained.
	Cordoned bool
	// Excluded means that the node is labeled to be left out of load balancers.
	Excluded bool
	// Priority is higher for preferred directors.
	Priority int32
	// Rack is the director's rack, and ActiveRack that of the group's last holder. Both are empty without racks.
	Rack, ActiveRack string
	// Held is the number of the pool's Leases that the director holds.
	Held int
	// Rebalance means that Distribution.GroupToRequest chose this group.
	Rebalance bool
}

// Peer is another live director of the pool. The fields are those of Candidacy.
type Peer struct {
	Node, Rack                    string
	Candidate, Impaired, Cordoned bool
	Cold, Excluded                bool
	Priority                      int32
	Held                          int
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
	// Restored means that the checkpoint names this node as active, and no Lease was seen since.
	Restored bool
	// Epoch is the highest epoch of any Lease, checkpoint or own provisional claim.
	Epoch int64
	// PeerEpoch is the highest epoch that a peer has claimed by gossip.
	PeerEpoch int64
	// ClaimedEpoch is the epoch of the Claim that this director currently publishes, or zero.
	ClaimedEpoch   int64
	CandidateSince time.Time
	// LeaseSeenAt is when the Lease was first observed after the last failed request. A later
	// change of the Lease shows that its holder is alive.
	LeaseSeenAt time.Time
	// APIPartitionSince is since when a live candidate reaches the API server and this director
	// does not.
	APIPartitionSince time.Time

	Stalls      Stalls
	Renewal     Renewal
	Handover    HandoverProgress
	Moves       MoveLimiter
	Provisional ProvisionalClaim
	Damping     Damping
}
