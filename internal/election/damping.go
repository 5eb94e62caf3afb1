package election

import "time"

const (
	// A director is damped when it loses the Lease twice within lossWindow without
	// releasing it. It stays damped until it has run for dampingPeriod without a stall, a
	// failed request or another loss.
	lossWindow    = 10 * time.Minute
	dampingPeriod = movesWindow
	// dampingDelay is how much longer, at most, a damped director leaves an expired Lease
	// to a holder whose process exists. It bounds the time for which a hung holder leaves
	// ARP requests unanswered.
	dampingDelay = 12 * time.Second
	// These two add up to the time in which a damped director notices that the holder's
	// node has died. They are chosen to match an early takeover.
	processProbeInterval = 50 * time.Millisecond
	processProbeTimeout  = 200 * time.Millisecond
)

// Damping keeps directors that are short of CPU from passing a Lease back and forth. A
// director that repeatedly failed to renew the Lease is no better than a holder that is late
// now, and that holder's kernel still forwards. Damping only delays this director's own
// takeovers, so it needs no agreement between directors and cannot make two of them announce.
type Damping struct {
	// LostAt is when this process last lost the Lease without releasing it.
	LostAt time.Time
	// Until is when damping ends. It is zero if the process was never damped.
	Until time.Time
	// Probe is the last probe of a holder's process.
	Probe ProcessProbe
}

// ProcessProbe is the result of one call of Options.ProcessExists.
type ProcessProbe struct {
	Node       string
	Start, End time.Time
	Exists     bool
}

func (d *Damping) active(now time.Time) bool { return now.Before(d.Until) }

// recordLoss notes that another director took the Lease from this process.
func (d *Damping) recordLoss(now time.Time) {
	if d.active(now) || !d.LostAt.IsZero() && now.Sub(d.LostAt) < lossWindow {
		d.Until = now.Add(dampingPeriod)
	}
	d.LostAt = now
}

// prolong restarts the damping period after a stall or a failed request.
func (d *Damping) prolong(now time.Time) {
	if d.active(now) {
		d.Until = now.Add(dampingPeriod)
	}
}

// recordProbe stores a probe's result. It ignores a failure if this process stalled since the
// probe began, because the stall alone may have made the probe time out.
func (d *Damping) recordProbe(p ProcessProbe, pausedAt time.Time) {
	if p.Exists || p.Start.After(pausedAt) {
		d.Probe = p
	}
}

// delay returns how long to postpone taking another director's Lease. It is zero once a probe has
// failed to find the holder's process, and for a holder that is yielding.
func (d *Damping) delay(now time.Time, lease Lease, reports PeerReports) time.Duration {
	holder := reports.find(lease.Holder)
	gone := d.Probe.Node == lease.Holder && d.Probe.Start.After(lease.ChangedAt) && !d.Probe.Exists
	if !d.active(now) || holder.Claim.Yielding || gone && !holder.visiblyClaims() {
		return 0
	}
	return dampingDelay
}

// probeTarget returns the holder if a standby must probe its process now, or "". Probing starts
// when a renewal is overdue, so a holder that is dead by the expiry is replaced without delay.
func (d *Damping) probeTarget(now time.Time, lease Lease, reports PeerReports, setting time.Duration) string {
	due := later(lease.ChangedAt.Add(lease.durationOr(setting)/2), d.Probe.End.Add(processProbeInterval))
	if !d.active(now) || now.Before(due) || reports.claimAbove(lease.Epoch) || reports.find(lease.Holder).visiblyClaims() {
		return ""
	}
	return lease.Holder
}
