package election

import (
	"slices"
	"time"
)

// handoverPolicy decides whether a group should move although its holder is alive.
type handoverPolicy struct {
	now        time.Time
	self       Self
	ranking    ranking
	preemption Preemption
	moves      MoveLimiter
	// holder and requestedBy are the nodes that the Lease names.
	holder, requestedBy string
	// tried lists the successors that did not take the Lease.
	tried []string
	// isolatedSince is zero unless this director is isolated.
	isolatedSince  time.Time
	apiUnreachable bool
	// lostRouters is the result of View.lostRouters.
	lostRouters bool
}

func (v *View) policy() handoverPolicy {
	p := handoverPolicy{
		now: v.Now, self: v.Self, ranking: v.ranking(), preemption: v.Preemption, moves: v.Own.Moves,
		holder: v.Lease.Holder, requestedBy: v.Lease.RequestedBy, tried: v.Own.Handover.Tried,
		apiUnreachable: v.Contact.unreachable(), lostRouters: v.lostRouters(),
	}
	if v.Network.isolated(v.Now) {
		p.isolatedSince = v.Network.Silence.IsolatedSince
	}
	return p
}

// successor returns the node to which the holder should hand over, or "", and the reason.
func (p handoverPolicy) successor() (node string, reason Reason) {
	candidates := slices.DeleteFunc(p.ranking.candidates(), func(c Peer) bool { return slices.Contains(p.tried, c.Node) })
	reason = p.reason(candidates)
	if reason == Preempted || reason == Balanced {
		candidates = slices.DeleteFunc(candidates, func(c Peer) bool { return c.Node != p.requestedBy })
	}
	if len(candidates) == 0 || reason == "" {
		return "", reason
	}
	return candidates[0].Node, reason
}

// reason returns why the holder should hand over to one of the sorted candidates, or "". Reasons
// other than Leaving, Unfit and Isolated are voluntary. They need an available successor that ranks
// higher or holds fewer groups, so groups cannot move in a cycle.
func (p handoverPolicy) reason(candidates []Peer) Reason {
	switch {
	case p.self.Terminating:
		return Leaving
	case p.self.Unfit:
		return Unfit
	case !p.isolatedSince.IsZero() && !p.apiUnreachable && !p.moves.backingOff(p.now, p.isolatedSince):
		return Isolated
	// The remaining reasons are not urgent, so they do not justify a successor that may be unable to serve, or another
	// attempt right after one has failed.
	case len(candidates) == 0 || p.ranking.unavailable(candidates[0]) || p.moves.backingOff(p.now, time.Time{}):
		return ""
	}
	self, best := p.ranking.self, candidates[0]
	// A cordon does not justify resetting connections, so a warm holder waits for a warm successor. The successor may
	// be the warmer one: in a new pool, it can receive the connections before the holder's own warm-up has ended.
	noColder := self.Cold || !best.Cold
	switch {
	// Preemption.Never does not apply here, because this handover responds to a failure.
	case self.Impaired && !best.Impaired && !p.now.Before(p.moves.impairedHandoverAt(p.self)):
		return Impaired
	case self.Cordoned && !best.Cordoned && self.Impaired == best.Impaired && noColder:
		return Cordoned
	// All nodes of a kubeadm control plane have the label. It therefore moves a group only to a director that lacks it
	// and is otherwise as good.
	case self.Excluded && best.penalty() == self.penalty()-penaltyExcluded:
		return Excluded
	default:
		return p.grantRequest(self)
	}
}

// entitlement returns why a candidate may request the holder's group, or "" if it may not.
func (p handoverPolicy) entitlement(c, holder Peer) Reason {
	switch {
	case p.preemption.Never || !c.Candidate:
		return ""
	case c.Priority > holder.Priority && !c.Cordoned && !c.Cold && (!c.Impaired || holder.Impaired) && (!c.Excluded || holder.Excluded):
		return Preempted
	case improvesBalance(c, holder):
		return Balanced
	default:
		return ""
	}
}

// grantRequest returns why the holder should grant the pending request now, or "".
func (p handoverPolicy) grantRequest(holder Peer) Reason {
	requester, _ := p.ranking.find(p.requestedBy)
	if p.ranking.unavailable(requester) {
		return ""
	}
	return p.entitlement(requester, holder)
}

// requestObsolete reports whether the requester is gone or no longer entitled to the group. A
// requester that disagrees repeats its request, at most once per renewal.
func (p handoverPolicy) requestObsolete() bool {
	requester, _ := p.ranking.find(p.requestedBy)
	lost := p.ranking.reports.find(p.requestedBy).dead()
	obsolete := lost || p.entitlement(requester, p.ranking.self) == ""
	return p.requestedBy != "" && obsolete
}

// requestAt reports whether this candidate should request the group, and from when.
func (p handoverPolicy) requestAt(candidateSince, dampedUntil time.Time) (time.Time, bool) {
	holder, ok := p.ranking.find(p.holder)
	// A director on the wrong side of a partition must not request the group. The holder refuses while gossip has lost
	// the requester, but the request stays in the Lease, and a holder that restarts has forgotten that loss.
	mayBeCutOff := !p.isolatedSince.IsZero() || p.lostRouters || p.ranking.unavailable(holder)
	if !ok || mayBeCutOff || candidateSince.IsZero() || p.requestedBy == p.self.Node {
		return time.Time{}, false
	}
	at := later(candidateSince.Add(p.preemption.Delay), later(p.moves.allowedAt(), dampedUntil))
	switch p.entitlement(p.ranking.self, holder) {
	case Preempted:
		// Only the best available candidate requests. Each request forces the holder to reread the
		// Lease before it can renew, and several could make it miss the deadline.
		return at, !slices.ContainsFunc(p.ranking.candidates(), func(c Peer) bool {
			return c.Node != holder.Node && !p.ranking.unavailable(c) && p.ranking.outranksSelf(c)
		})
	case Balanced:
		return at, p.self.Rebalance && p.grantRequest(holder) == ""
	default:
		return at, false
	}
}
