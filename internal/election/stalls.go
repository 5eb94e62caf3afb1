package election

import "time"

// stallMemory is how long after a stall this process assumes that other nodes lack CPU too, as
// virtual machines on one host do.
const stallMemory = 10 * time.Second

// Stalls detects from the gaps between decisions that the process was not scheduled.
type Stalls struct {
	// StartedAt and DecidedAt are the times of the first and the latest decision.
	StartedAt, DecidedAt time.Time
	// PausedAt is the end of the last gap longer than MaxDecisionAge, which invalidates running probes.
	PausedAt time.Time
	// StalledAt is the end of the last gap longer than a sixth of the lease duration, which can
	// make requests time out.
	StalledAt time.Time
}

// decisionExpired reports whether the latest decision is older than MaxDecisionAge, and so too old to act on.
func (s *Stalls) decisionExpired(now time.Time) bool { return now.Sub(s.DecidedAt) > MaxDecisionAge }

// recordDecision notes a decision, and reports whether it ends a stall.
func (s *Stalls) recordDecision(now time.Time, leaseDuration time.Duration) (stalled bool) {
	if s.DecidedAt.IsZero() {
		s.StartedAt, s.DecidedAt = now, now
	}
	if s.decisionExpired(now) {
		s.PausedAt = now
	}
	stalled = now.Sub(s.DecidedAt) > leaseDuration/6
	if stalled {
		s.StalledAt = now
	}
	s.DecidedAt = now
	return stalled
}

func (s *Stalls) recent(now time.Time) bool {
	return !s.StalledAt.IsZero() && now.Before(s.StalledAt.Add(stallMemory))
}
