package announce

import "time"

// pacerBurst is the size of the token bucket: enough for all VIPs of a typical pool.
const pacerBurst = 32

// pacer is a token bucket that spaces out announcements. It starts full.
type pacer struct {
	spacing time.Duration
	// emptyAt is the last time at which the bucket was empty. Each token moves it forward by
	// spacing.
	emptyAt time.Time
}

// delay returns how long to wait before the next announcement.
func (p *pacer) delay(now time.Time) time.Duration {
	return max(0, p.spacing-now.Sub(p.clampedEmptyAt(now)))
}

func (p *pacer) take(now time.Time) { p.emptyAt = p.clampedEmptyAt(now).Add(p.spacing) }

// clampedEmptyAt returns emptyAt, adjusted so that the bucket holds at most pacerBurst tokens.
func (p *pacer) clampedEmptyAt(now time.Time) time.Time {
	if full := now.Add(-pacerBurst * p.spacing); p.emptyAt.Before(full) {
		return full
	}
	return p.emptyAt
}
