package election

import "time"

// A provisional claimant that sees another director announce, but has no claim from it, stops
// after contestTimeout. Each rank shortens that by contestStep, down to contestStep, so that one
// of two claimants outlasts the other.
const (
	contestTimeout = 2 * time.Second
	contestStep    = 500 * time.Millisecond
)

// ProvisionalClaim is a claim without a Lease, made while the API server is unreachable.
type ProvisionalClaim struct {
	// Epoch is zero if there is no such claim.
	Epoch int64
	Since time.Time
	// ContestedSince is when a peer first announced the group too. It is reset when a probe finds
	// no other process replying for the VIP.
	ContestedSince time.Time
}

func (c *ProvisionalClaim) recordAnnouncement(at time.Time) {
	if c.Epoch > 0 && c.ContestedSince.IsZero() && at.After(c.Since) {
		c.ContestedSince = at
	}
}

// contestLost reports whether a peer still replied for the VIP after this director's share of
// contestTimeout. rank counts from 0.
func (c *ProvisionalClaim) contestLost(probe NetworkProbe, rank int) bool {
	timeout := max(contestStep, contestTimeout-contestStep*time.Duration(rank))
	return !c.ContestedSince.IsZero() && probe.VIPReplied && !probe.Start.Before(c.ContestedSince.Add(timeout))
}

// withProvisional starts or continues a provisional claim if the Lease alone, by decision d, does
// not let the director announce.
func (v *View) withProvisional(d Decision) Decision {
	switch {
	case d.Announce:
		return d
	case v.Own.Provisional.Epoch > 0:
		return v.continueProvisional(d)
	case !v.Self.Candidate || v.Self.Terminating || !v.Contact.unreachable() || v.PeerReports.any(PeerReport.claims):
		return d
	case !v.apiFailing():
		return d // The last failure dates from before a stall, and a claim would end with the next decision.
	}
	switch at := v.provisionalAt(); {
	case at.IsZero():
		return d
	case v.Now.Before(at):
		d.NextAt = at
		return d
	default:
		return Decision{Announce: true, Reason: Provisional, Write: d.Write}
	}
}

// provisionalAt returns when this director may claim a group that no peer claims, or zero. It may
// if the active director is yielding or dead, or if nothing has replied for the VIP for a lease
// duration. A candidate that reaches the API server gets one more duration to take the Lease.
func (v *View) provisionalAt() time.Time {
	isolated := v.Network.isolated(v.Now) && v.Network.Probe.HostsProbed > len(v.PeerReports)
	if isolated || v.detector().knowsItIsCutOff() {
		// Hosts other than directors are silent too, so the active director is probably fine. A claim
		// would take its addresses on other interfaces, and all of them when the network returns.
		return time.Time{}
	}
	delay := v.ranking().provisionalDelay()
	peerReachesAPI := v.PeerReports.candidateReachesAPI()
	if v.PeerReports.any(func(r PeerReport) bool { return r.live() && r.Claim.Yielding }) {
		// The active director is waiting for a successor, so nothing needs to be confirmed. Only the best standby
		// responds, and it defers to any candidate that can get the Lease.
		if delay > 0 || peerReachesAPI {
			return time.Time{}
		}
		return v.Now
	}
	if peerReachesAPI {
		delay += v.LeaseDuration
	} else if at := v.detector().provisionalTakeoverAt(); !at.IsZero() {
		return at.Add(delay)
	}
	// No director is known to be dead, yet nothing may be answering for the VIP. That happens when the process was
	// killed, when gossip is blocked, and when all directors have just started, so a long silence is enough.
	since := v.Network.Silence.VIPSince
	if since.IsZero() || !v.Network.current(v.Now) {
		return time.Time{}
	}
	return later(since, v.PeerAnnouncedAt).Add(v.LeaseDuration + delay + v.dampingDelay())
}

// continueProvisional decides whether a provisional claim continues. When the API server is back,
// the claimant gives the Lease's holder half a duration to renew, and then acquires the Lease.
func (v *View) continueProvisional(d Decision) Decision {
	claim := &v.Own.Provisional
	otherHolder := !v.Contact.unreachable() && v.Lease.Exists && v.Lease.namesOther(v.Self.Node)
	switch {
	case !v.stillActive():
		return Decision{Reason: Stalled, Write: d.Write}
	case v.outclaimed(), claim.contestLost(v.Network.Probe, int(v.takeoverDelay()/rankDelay)):
		return Decision{Reason: Superseded}
	case v.Self.Terminating && (!v.PeerReports.any(PeerReport.canTakeOver) || v.successorSeenSince(claim.Since)):
		return d
	case otherHolder && v.holderResumed():
		return d
	}
	next := Decision{Announce: true, Reason: Provisional, Write: d.Write}
	if d.Write != None || v.Self.Terminating || !otherHolder {
		return next
	}
	if at := v.Own.LeaseSeenAt.Add(v.Lease.durationOr(v.LeaseDuration) / 2); v.Now.Before(at) {
		next.NextAt = at
	} else {
		next.Write = Acquire
	}
	return next
}

// holderResumed reports whether the Lease's holder renewed it, or acquired it after the
// provisional claim began, and has not died since. A holder that gossips no claim does not count:
// it has not noticed yet that it holds the Lease, and the group would have no announcer.
func (v *View) holderResumed() bool {
	if r := v.PeerReports.find(v.Lease.Holder); r.live() && !r.Liveness.Lost() && r.Claim.Epoch == 0 {
		return false
	}
	return !v.detector().holderDead() && (v.Lease.ChangedAt.After(v.Own.LeaseSeenAt) || v.Lease.Epoch >= v.Own.Provisional.Epoch)
}
