package election

import (
	"cmp"
	"time"
)

// Renewal is the last successful write that made or kept this process the holder. Its methods take
// the pool's current lease duration.
type Renewal struct {
	// SentAt is when the write was sent, not when it was answered.
	SentAt time.Time
	// Duration is how long after SentAt peers honor the Lease, at least. It differs from the
	// pool's setting until a renewal has published a change. Zero means the pool's setting.
	Duration time.Duration
}

// expiry returns when the holder must consider its Lease expired.
func (r *Renewal) expiry(setting time.Duration) time.Time {
	// Peers count from when they see the renewal, which is never before it was sent. A decision stays in effect for up
	// to MaxDecisionAge, so the last one must be made that long before a peer can take over.
	return r.SentAt.Add(cmp.Or(r.Duration, setting) - MaxDecisionAge)
}

// dueAt returns when to renew: after a third of the duration, or now if the setting has changed.
func (r *Renewal) dueAt(now time.Time, setting time.Duration) time.Time {
	if cmp.Or(r.Duration, setting) != setting {
		return now
	}
	return r.SentAt.Add(setting / 3)
}

// recordAttempt notes that a renewal is being sent. If it shortens the Lease, peers may apply the
// new duration before this process learns that the write succeeded.
func (r *Renewal) recordAttempt(now time.Time, setting time.Duration) {
	r.Duration = min(r.Duration, now.Add(setting).Sub(r.SentAt))
}

// writeTimeout returns the timeout for a write that is sent now, normally a third of the setting.
// If the setting has grown, the Lease still expires by the old duration. The write must then time
// out early enough to be retried, and before the expiry: a holder whose Lease expires without a
// failed request stops announcing.
func (r *Renewal) writeTimeout(now time.Time, setting time.Duration) time.Duration {
	left := r.SentAt.Add(r.Duration - MaxDecisionAge - tick).Sub(now)
	if r.Duration >= setting || left <= 0 {
		return setting / 3
	}
	return min(r.Duration/3, left)
}
