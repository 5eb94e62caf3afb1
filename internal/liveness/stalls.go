package liveness

import "time"

// MaxPause is the longest pause of this process after which its last decision, and the absence of
// messages and replies, are still meaningful.
const MaxPause = 150 * time.Millisecond

// StallMemory is how long after a stall this process assumes that other nodes lack CPU too, as
// virtual machines on one host do.
const StallMemory = 10 * time.Second

// Stalls detects from the gaps between decisions that the process was not scheduled.
type Stalls struct {
	// StartedAt and DecidedAt are the times of the first and the latest decision.
	StartedAt, DecidedAt time.Time
	// PausedAt is the end of the last gap longer than MaxPause, which invalidates running probes.
	PausedAt time.Time
	// StalledAt is the end of the last gap longer than a sixth of the lease duration, which can
	// make requests time out.
	StalledAt time.Time
}

// Paused reports whether the latest decision is older than MaxPause, and so too old to act on.
func (s *Stalls) Paused(now time.Time) bool { return now.Sub(s.DecidedAt) > MaxPause }

// Record notes a decision, and reports whether it ends a stall.
func (s *Stalls) Record(now time.Time, leaseDuration time.Duration) (stalled bool) {
	if s.DecidedAt.IsZero() {
		s.StartedAt, s.DecidedAt = now, now
	}
	if s.Paused(now) {
		s.PausedAt = now
	}
	stalled = now.Sub(s.DecidedAt) > leaseDuration/6
	if stalled {
		s.StalledAt = now
	}
	s.DecidedAt = now
	return stalled
}

// Recent reports whether other nodes may lack CPU too. See StallMemory.
func (s *Stalls) Recent(now time.Time) bool {
	return !s.StalledAt.IsZero() && now.Before(s.StalledAt.Add(StallMemory))
}
