package election

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A group that moved maxMoves times within movesWindow does not move again for priority,
	// balance or impairment, because switches freeze addresses that flap.
	maxMoves    = 4
	movesWindow = 180 * time.Second
	// handoverBackoff is how long a director keeps a group after no successor took it.
	handoverBackoff = 30 * time.Second
	// impairedGrace is how long an impaired holder keeps a group although a candidate is not
	// impaired. Kernels are usually alike, so the candidate may be about to report the same
	// problem, or the holder about to be repaired.
	impairedGrace = 5 * time.Second
)

// MoveLimiter limits the rate of voluntary handovers.
type MoveLimiter struct {
	// Recent holds the times of the last maxMoves changes of holder, oldest first.
	Recent []time.Time
	// ReclaimedAt is when this director last took back a Lease that no successor took, or acquired
	// one while isolated.
	ReclaimedAt time.Time
	// ImpairedSince is since when this director has been impaired while a candidate is not.
	ImpairedSince time.Time
	// offered means that the Lease was released for a successor and has had no holder since. It
	// outlasts HandoverProgress, because the successor may announce without ever acquiring it.
	offered bool
}

func (m *MoveLimiter) recordMove(now time.Time) {
	m.Recent = append(slices.Clone(m.Recent), now)
	m.Recent = m.Recent[max(0, len(m.Recent)-maxMoves):]
}

// allowedAt returns when the group may move again, or zero if it has not reached the limit.
func (m *MoveLimiter) allowedAt() time.Time {
	if len(m.Recent) < maxMoves {
		return time.Time{}
	}
	return m.Recent[len(m.Recent)-maxMoves].Add(movesWindow)
}

// backingOff reports whether the Lease was reclaimed after since, and within handoverBackoff.
func (m *MoveLimiter) backingOff(now, since time.Time) bool {
	return m.ReclaimedAt.After(since) && now.Before(m.ReclaimedAt.Add(handoverBackoff))
}

// impairedHandoverAt returns when an impaired holder may hand over, or zero if ImpairedSince
// is zero.
func (m *MoveLimiter) impairedHandoverAt(self Self) time.Time {
	if m.ImpairedSince.IsZero() {
		return time.Time{}
	}
	return later(m.ImpairedSince.Add(cmp.Or(self.ImpairedGrace, impairedGrace)), m.allowedAt())
}
