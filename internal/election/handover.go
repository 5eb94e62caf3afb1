package election

import (
	"slices"
	"time"
)

const (
	// HandoverLimit is how long a director keeps announcing after it has seen its successor
	// acquire the Lease, if it does not see the successor announce.
	HandoverLimit = 500 * time.Millisecond
	// successorTimeout is how long a successor has to acquire the Lease before the next is named.
	successorTimeout = 2 * time.Second
)

// HandoverProgress tracks a handover. The holder releases the Lease for a successor, and keeps
// announcing until the successor does.
type HandoverProgress struct {
	// PendingAt is when a release was sent whose outcome is still unknown.
	PendingAt time.Time
	// StartedAt and ReleasedAt are when the first and the latest successful release were sent.
	StartedAt, ReleasedAt time.Time
	// TakenAt is when another director was first seen to have acquired the Lease.
	TakenAt time.Time
	// Tried lists the successors named so far.
	Tried []string
	// Reason is that of the first successful release or, until then, of the latest attempt.
	Reason Reason
}

func (h *HandoverProgress) started() bool { return !h.StartedAt.IsZero() }

// recordWrite notes that the decision's write is being sent.
func (h *HandoverProgress) recordWrite(now time.Time, d Decision) {
	h.PendingAt = time.Time{}
	if d.Write == Release {
		h.PendingAt = now
		if !h.started() {
			h.Reason = d.HandoverReason
		}
	}
}

// recordRelease notes that the release sent at sentAt has succeeded.
func (h *HandoverProgress) recordRelease(sentAt time.Time, successor string) {
	trackSince(&h.StartedAt, true, sentAt)
	h.PendingAt, h.ReleasedAt = time.Time{}, sentAt
	h.Tried = append(slices.Clone(h.Tried), successor)
}

// finish ends the handover. It remembers a pending release, which may have succeeded.
func (h *HandoverProgress) finish() { *h = HandoverProgress{PendingAt: h.PendingAt, Reason: h.Reason} }

// handingOver reports whether this director has released the Lease and still announces.
func (v *View) handingOver() bool { return v.Own.Handover.started() && v.stillActive() }

// decideReleased handles a handover while the Lease is vacant. The director names one successor
// after another, and finally takes the Lease back or terminates. If it cannot forward, it leaves
// the Lease vacant, so that a late candidate can take it at once.
func (v *View) decideReleased() Decision {
	h := v.Own.Handover
	deadline := h.ReleasedAt.Add(successorTimeout)
	switch next, reason := v.policy().successor(); {
	case v.successorSeenSince(h.StartedAt) || !h.TakenAt.IsZero():
		return v.decideTaken()
	case v.Now.Before(deadline):
		return Decision{Announce: true, Reason: h.Reason, NextAt: deadline}
	case next != "":
		return Decision{Announce: true, Reason: h.Reason, Write: Release, Successor: next, HandoverReason: reason}
	case v.Self.Terminating:
		return Decision{Reason: Leaving}
	case v.Network.isolated(v.Now), v.Self.Unfit && len(v.ranking().candidates()) > 0:
		// No successor has responded, and this director cannot forward either. It keeps announcing without the Lease,
		// which restores service as soon as its link returns.
		return Decision{Announce: true, Reason: h.Reason}
	default:
		// Even an unfit director takes the Lease back if there is no candidate, because only the holder reports the
		// status of the VIPs.
		return Decision{Announce: true, Write: Acquire, Reason: Reclaiming}
	}
}

// decideTaken handles the end of a handover, once another director has taken over. The director
// stops when it sees the successor announce, or after HandoverLimit.
func (v *View) decideTaken() Decision {
	h := v.Own.Handover
	// The successor has the Lease, but may not announce yet, so this director continues. If its link is down, it never
	// sees the successor announce, so the overlap needs a limit.
	deadline := h.TakenAt.Add(HandoverLimit)
	if v.successorSeenSince(h.StartedAt) || !v.Now.Before(deadline) {
		return Decision{Reason: h.Reason}
	}
	return Decision{Announce: true, Reason: h.Reason, NextAt: deadline}
}
