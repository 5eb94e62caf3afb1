package election

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// failureDetector decides whether the active director is dead. Gossip only raises the suspicion;
// a probe of the L2 network must confirm it.
type failureDetector struct {
	now     time.Time
	self    string
	lease   Lease
	reports PeerReports
	network Network
	// duration is the lease duration that applies to the holder.
	duration time.Duration
}

func (v *View) detector() failureDetector {
	return failureDetector{v.Now, v.Self.Node, v.Lease, v.PeerReports, v.Network, v.Lease.durationOr(v.LeaseDuration)}
}

// holderLostAt returns when gossip lost the holder, or zero if it has not or the holder renewed
// since. The holder must have claimed the Lease's epoch: otherwise a firewall may be blocking its
// gossip, and the directors would take the group from each other forever.
func (f failureDetector) holderLostAt() time.Time {
	r := f.reports.find(f.lease.Holder)
	if r.Claim.Epoch != f.lease.Epoch {
		return time.Time{}
	}
	// A renewal after the last heartbeat shows that the holder is alive. But a request can be in flight for a third of
	// the duration, so a renewal that arrives within that time may have been sent before the holder died.
	return r.lostSince(f.lease.ChangedAt.Add(-f.duration / 3))
}

// holderSuspectedAt returns the time after which a probe of the holder must start, or zero if none is needed.
func (f failureDetector) holderSuspectedAt() time.Time {
	r := f.reports.find(f.lease.Holder)
	lostAt := f.holderLostAt()
	overdue := r.Liveness.Is(liveness.Overdue) && r.Claim.Epoch == f.lease.Epoch
	confirmed := !lostAt.IsZero() && f.network.Probe.confirms(r, lostAt)
	if overdue || confirmed {
		return r.LastSeen
	}
	return lostAt
}

// holderDead reports whether the holder is dead, and no renewal has been seen since.
func (f failureDetector) holderDead() bool {
	r := f.reports.find(f.lease.Holder)
	return r.dead() && r.Claim.Epoch == f.lease.Epoch && !r.lostSince(f.lease.ChangedAt).IsZero()
}

// earlyTakeoverAt returns when a dead holder's unexpired Lease may be taken, or zero.
func (f failureDetector) earlyTakeoverAt(overloaded bool) time.Time {
	holder := f.reports.find(f.lease.Holder)
	// A director whose routers have fallen silent may be cut off together with the hosts that still reply. Even a
	// missed renewal would prove little, because a slow API server causes that too, so it waits for the expiry.
	if !holder.dead() || f.holderLostAt().IsZero() || f.network.Probe.Routers == RoutersSilent {
		return time.Time{}
	}
	at := f.network.downSince(f.now, holder, f.holderLostAt())
	// A holder that answers only ARP is either dead behind a switch that answers for it, or alive behind a new firewall
	// rule. A renewal since its last heartbeat points to the firewall.
	firewalled := f.network.Probe.Proxied && f.lease.ChangedAt.After(holder.Liveness.LostAt)
	// Without reference hosts, this node may be the one that is cut off. If this director is overloaded, the holder's
	// node may only be stalling too. In these uncertain cases the holder must also miss a renewal, which is due after a
	// third of the duration and counts as missing after half.
	needsMissedRenewal := f.network.Probe.HostsProbed == 0 || overloaded || firewalled
	if !at.IsZero() && needsMissedRenewal {
		return later(at, f.lease.ChangedAt.Add(f.duration/2))
	}
	return at
}

// lastActive returns the lost peer with the latest claim, and when it was lost. It falls back to
// the Lease's holder, and then to this director.
func (f failureDetector) lastActive() (node string, lostAt time.Time) {
	epoch := int64(0)
	if f.lease.present() && f.lease.Holder != f.self {
		// One epoch less lets the holder's own report match below and set lostAt.
		node, epoch = f.lease.Holder, f.lease.Epoch-1
	}
	for _, r := range f.reports {
		if r.Liveness.Lost() && r.Claim.Epoch > epoch {
			epoch = r.Claim.Epoch
			node = r.Node
			lostAt = r.Liveness.LostAt
		}
	}
	if node == "" {
		node = f.self
	}
	return node, lostAt
}

// provisionalTakeoverAt returns when the last active director may be replaced without the API
// server, or zero if it is not confirmed dead.
func (f failureDetector) provisionalTakeoverAt() time.Time {
	node, _ := f.lastActive()
	r := f.reports.find(node)
	if !r.dead() {
		return time.Time{}
	}
	at := f.network.downSince(f.now, r, r.Liveness.LostAt)
	unverified := f.network.Probe.HostsReplied == 0 && r.Liveness.Cause == liveness.NetworkProbe
	if !at.IsZero() && unverified && r.Claim.Confirmed && node == f.lease.Holder {
		// No reference host has replied, so this node may be the one that is cut off. A live holder ignores provisional
		// claims until its Lease expires, so an earlier claim would leave two directors announcing.
		return later(at, f.lease.ChangedAt.Add(f.duration))
	}
	return at
}

// lastDead returns the peer that died most recently, and when.
func (f failureDetector) lastDead(peers []Peer) (node string, deadAt time.Time) {
	for _, p := range peers {
		if r := f.reports.find(p.Node); r.dead() && r.Liveness.DiedAt.After(deadAt) {
			node, deadAt = r.Node, r.Liveness.DiedAt
		}
	}
	return node, deadAt
}

// probeTarget returns the value of Decision.Probe.
func (v *View) probeTarget(d Decision) string {
	node, since := v.suspect(d)
	if v.Now.Before(v.probeDeadline()) {
		since = later(since, v.Contact.RecoveredAt)
	}
	if status := v.PeerReports.find(node).Liveness; status.Cause == liveness.GossipProbes && v.Network.Probe.NodeReplied {
		since = later(since, status.DiedAt) // Only from then on does a probe question ARP replies.
	}
	last := v.Network.Probe
	// A director that announces before it has the Lease stops when its last probe is probeTTL old. It therefore keeps
	// probing, and without a break if pauses of this process made the last probe slow.
	aging := v.Own.Anticipating && max(v.Now.Sub(last.End), last.End.Sub(last.Start)) >= fastProbeInterval
	if aging || v.Network.probeDue(v.Now, node, since) {
		return node
	}
	return ""
}

// suspect returns the node whose state is in question, and since when. Earlier probes do not count.
func (v *View) suspect(d Decision) (node string, since time.Time) {
	apiDown := v.Contact.unreachable()
	switch {
	case v.Self.Terminating, len(v.PeerReports) == 0:
		return "", since
	case !v.Own.Provisional.ContestedSince.IsZero():
		return v.Self.Node, v.Own.Provisional.ContestedSince
	case d.Announce && !apiDown:
		// This node may be the one that is cut off, alone or with other hosts.
		return v.unreachedCandidate()
	case d.Announce:
		// Without the API server, any lost peer may be announcing too.
		return v.detector().lastDead(v.ranking().candidates())
	case apiDown && v.Self.Candidate && !v.PeerReports.any(PeerReport.visiblyClaims):
		return v.detector().lastActive()
	}
	replaced := apiDown && v.PeerReports.find(v.Lease.Holder).Liveness.Lost()
	if at := v.detector().holderSuspectedAt(); !at.IsZero() && v.Self.Candidate && !replaced {
		return v.Lease.Holder, at
	}
	if v.Self.Candidate && v.holderMayBeCutOff() {
		return v.Lease.Holder, since
	}
	if at := v.Network.Silence.IsolatedSince; !at.IsZero() {
		// Keep probing, to notice when the network is back.
		return v.Network.Probe.Node, at
	}
	if !apiDown && !v.PeerReports.any(PeerReport.live) {
		// A director that was replaced while it was isolated has never seen the holder's claim. One that
		// started behind a partition must not request the group.
		return v.unreachedCandidate()
	}
	return "", since
}
