package gossip

import (
	"cmp"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// maxProbeTime is the longest time that a suspected node gets to answer ARP or NDP.
const maxProbeTime = 100 * time.Millisecond

// ProbeTime returns the time between the states Overdue and Silent of the director, in which its node is probed.
func (s State) ProbeTime() time.Duration { return min(cmp.Or(s.Heartbeat, maxProbeTime), maxProbeTime) }

// Suspected returns the member's Liveness with its Suspicion. Only a caller that confirms it by a probe may act on it.
func (m Member) Suspected() liveness.Status {
	switch {
	case m.Suspicion.Is(liveness.Unknown):
		return m.Liveness
	case m.Liveness.Is(liveness.Dead):
		return m.Suspicion.Died(m.Liveness.DiedAt, m.Liveness.Cause)
	default:
		return m.Suspicion
	}
}

// suspectedAt returns when a member with claims becomes overdue and silent without another message, or zero times.
func (r *record) suspectedAt(minSilence time.Duration) (overdue, silent time.Time) {
	switch {
	case len(r.direct.Claims) == 0, r.left:
		return time.Time{}, time.Time{}
	case r.direct.Heartbeat > 0:
		silent = r.lastSeen.Add(r.direct.Heartbeat * 5 / 2)
	default:
		silent = r.silentAt(time.Time{}, minSilence)
	}
	// The probe of the node runs during the last part of the silence instead of after it, so it adds nothing to the
	// time of a takeover.
	return silent.Add(-r.direct.ProbeTime()), silent
}

func (r *record) suspicion(now time.Time, minSilence time.Duration) liveness.Status {
	switch overdue, silent := r.suspectedAt(minSilence); {
	case passed(silent, now):
		return liveness.SilentSince(silent)
	case passed(overdue, now):
		return liveness.Status{State: liveness.Overdue}
	default:
		return liveness.Status{}
	}
}
