package election

import (
	"context"
	"time"
)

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
	Node         string
	Begun, Ended time.Time
	Exists       bool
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
	if p.Exists || p.Begun.After(pausedAt) {
		d.Probe = p
	}
}

// applies reports whether this director is damped and another one holds the Lease.
func (d *Damping) applies(v View) bool {
	return d.active(v.Now) && v.Lease.Holder != "" && v.Lease.Holder != v.Self.Node
}

// delay returns how long to postpone a takeover that the holder's silence would justify. It
// is zero once a probe has failed to find the holder's process, and for a holder that wants
// to hand over.
func (d *Damping) delay(v View) time.Duration {
	if !d.applies(v) {
		return 0
	}
	holder, _ := v.peerReport(v.Lease.Holder)
	gone := d.Probe.Node == v.Lease.Holder && d.Probe.Begun.After(v.Lease.ChangedAt) && !d.Probe.Exists
	if holder.Claim.Yielding || gone && !holder.told() {
		return 0
	}
	return dampingDelay
}

// target returns the node whose process must be probed now, or "". Probing starts when a
// renewal is overdue, so a holder that is dead by the expiry is replaced without delay.
func (d *Damping) target(v View) string {
	if !d.applies(v) || v.Own.Announcing || !v.Self.Candidate || v.claimed() {
		return ""
	}
	holder, _ := v.peerReport(v.Lease.Holder)
	due := later(v.Lease.ChangedAt.Add(v.otherDuration()/2), d.Probe.Ended.Add(processProbeInterval))
	if holder.told() || v.Now.Before(due) {
		return ""
	}
	return v.Lease.Holder
}

// probeProcess probes the director of a node in the background. The result arrives as a message.
func (l *loop) probeProcess(ctx context.Context, node string) {
	l.probing = true
	p := ProcessProbe{Node: node, Begun: l.options.Now()}
	l.start(func() {
		probeCtx, cancel := context.WithTimeout(ctx, processProbeTimeout)
		defer cancel()
		p.Exists = l.options.ProcessExists != nil && l.options.ProcessExists(probeCtx, node)
		select {
		case <-ctx.Done():
		case l.messages <- func(b *belief, now time.Time) {
			l.probing, p.Ended = false, now
			b.wake(now)
			b.own.Damping.recordProbe(p, b.pausedAt)
		}:
		}
	})
}
