package election

import "time"

// APIContact tracks whether the API server answers this director.
type APIContact struct {
	// Answered is when a response or a watch event last arrived. Failed is when a request last
	// timed out or returned an unexpected error.
	Answered, Failed time.Time
	// FailureTTL is how long Failed counts as evidence of an outage, if that exceeds the lease
	// duration. A request that was sent under a longer duration takes longer to time out.
	FailureTTL time.Duration
	// RecoveredAt is when the last outage ended that was long enough to cost the holder a renewal.
	RecoveredAt time.Time
	// outageSince is when the last answer before that outage arrived.
	outageSince time.Time
	// slowUntil is when all requests with an older, longer timeout have failed and been retried.
	slowUntil time.Time
}

// Reachable reports whether the last request was answered.
func (c APIContact) Reachable() bool { return c.Answered.After(c.Failed) }

// unreachable reports whether the last request failed. Before any outcome, neither holds.
func (c APIContact) unreachable() bool { return c.Failed.After(c.Answered) }

func (c APIContact) answeredWithin(now time.Time, d time.Duration) bool {
	return now.Before(c.Answered.Add(d))
}

// failing reports whether a request failed within the last lease duration. This distinguishes an
// outage from a stall: a process that resumes has no recent failure.
func (c APIContact) failing(now time.Time, leaseDuration time.Duration) bool {
	return !c.Failed.IsZero() && now.Before(c.failingUntil(leaseDuration))
}

func (c APIContact) failingUntil(leaseDuration time.Duration) time.Time {
	return c.Failed.Add(max(leaseDuration, c.FailureTTL))
}

func (c *APIContact) recordAnswer(now time.Time, renewInterval time.Duration) {
	// An outage that is shorter than the time between two renewals cannot make the Lease overdue. It is therefore no
	// reason to postpone the expiry.
	if !c.Answered.IsZero() && !c.Reachable() && now.Sub(c.Answered) >= renewInterval {
		c.outageSince, c.RecoveredAt = c.Answered, now
	}
	c.Answered = now
}

func (c *APIContact) recordFailure(now time.Time, leaseDuration time.Duration) {
	c.Failed, c.FailureTTL = now, max(leaseDuration, c.slowUntil.Sub(now))
}

// setLeaseDuration accounts for requests that were sent under the previous duration.
func (c *APIContact) setLeaseDuration(now time.Time, previous, next time.Duration) {
	if next < previous {
		c.slowUntil = later(c.slowUntil, now.Add(previous/3+next))
	}
	c.FailureTTL = max(c.FailureTTL, next)
}
