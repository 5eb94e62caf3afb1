package election

import (
	"slices"
	"time"
)

// Decision is what a director must do now.
type Decision struct {
	// Announce is whether to answer ARP and NDP for the VIPs. It takes effect before Write is sent.
	Announce bool
	// Confirmed means that Announce is backed by an unexpired Lease of this process.
	Confirmed bool
	// Anticipated means that Announce precedes the write that takes a dead holder's Lease, which may lose. Decide
	// leaves it false, and the Elector sets it.
	Anticipated bool
	// Write is ignored while another write is in flight.
	Write Write
	// Successor is the node that a Release names, if any, and HandoverReason the reason for it.
	Successor      string
	HandoverReason Reason
	// ClearRequest makes a Renew remove an obsolete RequestedByAnnotation.
	ClearRequest bool
	// RoutersLost is whether a Renew sets RoutersLostAnnotation.
	RoutersLost bool
	// Epoch is the epoch that an Acquire, a Create or a provisional claim starts. Otherwise it is
	// the highest epoch seen.
	Epoch int64
	// Holder is the node that the Lease names, if any.
	Holder string
	// NextAt is when the decision may change without an event, or zero.
	NextAt time.Time
	Reason Reason
	// At is View.Now.
	At time.Time
	// Probe names the node for which to start a NetworkProbe, unless one is running. It is this
	// director's own node if only the VIP needs probing, and empty if nothing does.
	Probe string
	// Damped means that Damping is active. ProbeProcess names the node whose process to probe now.
	Damped       bool
	ProbeProcess string
	// Isolated means that the hosts on the L2 network have stopped answering this director.
	Isolated bool
	// Claim is what to publish by gossip. Decide leaves it empty, and the Elector sets it.
	Claim Claim
}

// Pending reports whether the director is inactive only because it has just started or stalled,
// and is waiting for the API server to confirm that it still holds the Lease.
func (d Decision) Pending() bool {
	return !d.Announce && slices.Contains([]Reason{NotRead, Restarted, Stalled, Reclaiming}, d.Reason)
}

// Retracts reports whether the director stops announcing, and the active director must announce again. That one
// may have missed the announcements that have taken its clients.
func (d Decision) Retracts(previous Decision) bool {
	withoutLease := previous.Anticipated || previous.Reason == Provisional
	return withoutLease && !d.Announce
}

// Write is an operation on the group's Lease.
type Write int

// Each update carries the resourceVersion that was last read, so only one of two directors wins.
const (
	None    Write = iota
	Acquire       // take an existing Lease, in a new epoch
	Renew         // extend this process's Lease
	Release       // vacate the Lease, optionally naming a successor
	Create        // create a missing Lease, in a new epoch
	Request       // request the Lease from its holder
)

// String returns the verb for logs.
func (w Write) String() string {
	if w < None || w > Request {
		return "invalid"
	}
	return [...]string{"none", "acquire", "renew", "release", "create", "request"}[w]
}

// Reason explains why a director announces or does not. It appears in metrics and events.
type Reason string

// Reasons that follow from the state of the Lease.
const (
	Holding            Reason = "Holding"            // this process holds an unexpired Lease
	HoldingUnconfirmed Reason = "HoldingUnconfirmed" // this node held it last, and the API server is unreachable
	Reclaiming         Reason = "Reclaiming"         // taking back a Lease that was vacated or deleted
	HeldByOther        Reason = "HeldByOther"        // another director holds it
	Expired            Reason = "Expired"            // taking another director's expired Lease
	HolderDead         Reason = "HolderDead"         // taking the unexpired Lease of a dead node
	HolderCutOff       Reason = "HolderCutOff"       // taking the unexpired Lease of a director that has lost the routers
	Vacant             Reason = "Vacant"             // it has no holder
	Handover           Reason = "Handover"           // the holder released it for this director
	Absent             Reason = "Absent"             // it does not exist
	Restarted          Reason = "Restarted"          // taking it from an earlier pod on this node
	Stalled            Reason = "Stalled"            // it expired while this process was stalled
	NotRead            Reason = "NotRead"            // it has not been read yet
	Superseded         Reason = "Superseded"         // another director now announces the group
	Provisional        Reason = "Provisional"        // the API server is unreachable, and no peer announces
)

// Reasons for which a holder hands over.
const (
	Leaving   Reason = "Leaving"   // it is terminating
	Unfit     Reason = "Unfit"     // it cannot forward
	Isolated  Reason = "Isolated"  // the L2 network has stopped answering it
	Impaired  Reason = "Impaired"  // it is Candidacy.Impaired, and the successor is not
	Cordoned  Reason = "Cordoned"  // its node is about to be drained
	Excluded  Reason = "Excluded"  // its node is excluded from load balancers, and the successor's is not
	Preempted Reason = "Preempted" // the successor has a higher priority
	Balanced  Reason = "Balanced"  // the successor has the same rank and fewer groups
)
