// Package liveness has the one loop in which a director observes its peers, decides its roles and sends
// its heartbeat, and the types that gossip and the election share. Start with Loop.
package liveness

import (
	"context"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// Tick is the interval of an active director's heartbeats and of all decisions.
	Tick = 50 * time.Millisecond
	// maxTick is how long a standby waits for the heartbeat that replaces its own tick.
	maxTick = Tick + Tick/2
)

// Gossip exchanges heartbeats. Its methods must not block.
type Gossip interface {
	// Observe updates the peers' states. Silence counts from resumedAt, the end of this process's last pause.
	Observe(now, resumedAt time.Time)
	// Send sends the messages that are due.
	Send(now time.Time) Schedule
}

// Schedule is when Gossip needs the next step.
type Schedule struct {
	Deadline Deadline
	// Following means that a peer's next heartbeat wakes the loop, which then needs no tick of its own.
	Following bool
}

// Deadline is the earliest of some times. The zero value is none.
type Deadline struct{ at time.Time }

// Add moves the deadline to an earlier time. It ignores the zero time.
func (d *Deadline) Add(at time.Time) {
	if !at.IsZero() && (d.at.IsZero() || at.Before(d.at)) {
		d.at = at
	}
}

// Elector decides the role in one group.
type Elector interface {
	// Step decides, applies the role and renews the fence without blocking. Between ticks it may skip that
	// if nothing has changed. It returns when the decision may change without an event, or zero.
	Step(tick bool) time.Time
}

// Loop runs gossip and all elections on one goroutine, because waking an idle process costs more than their
// work. Requests to the API server and the kernel run elsewhere, and notify Wake.
type Loop struct {
	Now func() time.Time
	// Gossip may be nil.
	Gossip   Gossip
	Electors []Elector
	Wake     wakeup.Signal

	stalls Stalls
	tickAt time.Time
}

// Run steps until ctx ends.
func (l *Loop) Run(ctx context.Context) {
	// The Go runtime runs the goroutine of an expired timer next. With a timerfd, the loop would queue behind all busy
	// goroutines, and heartbeats would be late under load.
	timer := time.NewTimer(Tick)
	for expired := true; ; {
		timer.Reset(l.step(expired))
		select {
		case <-ctx.Done():
			return
		case <-l.Wake:
			expired = false
		case <-timer.C:
			expired = true
		}
	}
}

// step returns the time until the next one. Heartbeats come last, so they carry this step's claims.
func (l *Loop) step(expired bool) time.Duration {
	now := l.Now()
	l.stalls.Record(now, 0)
	// A standby is woken by each heartbeat. Counting that as its tick saves a second wake-up by the timer.
	tick := expired || now.Sub(l.tickAt) >= Tick/2
	if tick {
		l.tickAt = now
	}
	if l.Gossip != nil {
		l.Gossip.Observe(now, l.stalls.PausedAt)
	}
	var next Deadline
	for _, elector := range l.Electors {
		next.Add(elector.Step(tick))
	}
	var schedule Schedule
	if l.Gossip != nil {
		schedule = l.Gossip.Send(now)
	}
	next.Add(schedule.Deadline.at)
	next.Add(l.tickAt.Add(maxTick))
	wait := next.at.Sub(l.Now())
	if schedule.Following {
		return wait
	}
	return min(wait, wakeup.NextTick(Tick))
}
