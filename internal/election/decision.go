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
	// Holding means that this director holds an unexpired Lease.
	//   - Role change (to active)
	Holding Reason = "Holding"
	// HoldingUnconfirmed means that this node held the Lease last, and the API server is unreachable.
	//   - Role change (to active)
	HoldingUnconfirmed Reason = "HoldingUnconfirmed"
	// Reclaiming means that this director takes back a Lease that was vacated or deleted.
	//   - Role change (to active)
	Reclaiming Reason = "Reclaiming"
	// HeldByOther means that another director holds the Lease.
	//   - Role change (to standby)
	HeldByOther Reason = "HeldByOther"
	// Expired means that the previous holder did not renew the Lease in time.
	//   - Role change (to active)
	Expired Reason = "Expired"
	// HolderDead means that the holder's node stopped responding, so its Lease was taken early.
	//   - Role change (to active)
	HolderDead Reason = "HolderDead"
	// HolderCutOff means that the holder lost the routers, so its Lease was taken early.
	//   - Role change (to active)
	HolderCutOff Reason = "HolderCutOff"
	// Vacant means that the Lease has no holder.
	//   - Role change (to either role)
	Vacant Reason = "Vacant"
	// Handover means that the holder released the Lease to this director.
	//   - Role change (to active)
	Handover Reason = "Handover"
	// Absent means that the Lease does not exist.
	//   - Role change (to either role)
	Absent Reason = "Absent"
	// Restarted means that this director takes the Lease from an earlier pod on its node.
	//   - Role change (to active)
	Restarted Reason = "Restarted"
	// Stalled means that the Lease may have expired while the process was paused or lacked CPU time.
	//   - Role change (to standby)
	Stalled Reason = "Stalled"
	// NotRead means that the director has not read the Lease yet.
	//   - Role change (to standby)
	NotRead Reason = "NotRead"
	// Superseded means that another director now announces the VIPs.
	//   - Role change (to standby)
	Superseded Reason = "Superseded"
	// Provisional means that the API server is unreachable, and no other director announces the VIPs.
	//   - Role change (to active)
	Provisional Reason = "Provisional"
)

// Reasons for which a holder hands over.
const (
	// Leaving means that the director is terminating.
	//   - Role change (to standby)
	Leaving Reason = "Leaving"
	// Unfit means that the link is down, or the kernel cannot be programmed.
	//   - Role change (to standby)
	Unfit Reason = "Unfit"
	// Isolated means that no host on the L2 network answers anymore.
	//   - Role change (to standby)
	Isolated Reason = "Isolated"
	// Impaired means that the kernel rejects a VIP or a secondary interface has failed, and the successor has no such fault. See
	// Candidacy.Impaired.
	//   - Role change (to standby)
	Impaired Reason = "Impaired"
	// Cordoned means that the node is cordoned, or `kubectl lvs handover` asked for the move.
	//   - Role change (to standby)
	Cordoned Reason = "Cordoned"
	// Excluded means that the node is excluded from load balancers, and the successor's is not.
	//   - Role change (to standby)
	Excluded Reason = "Excluded"
	// Preempted means that the successor has a higher priority, and `pool.election.preemption.policy` is not `Never`.
	//   - Role change (to standby)
	Preempted Reason = "Preempted"
	// Balanced means that the successor has the same rank and fewer groups.
	//   - Role change (to standby)
	Balanced Reason = "Balanced"
)
