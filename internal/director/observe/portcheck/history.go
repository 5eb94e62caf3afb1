package portcheck

import (
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
)

const (
	// A streak is sustained once minAttempts polls have each found a new attempt, over minDuration.
	// That exceeds a takeover, and the time that health checks need to remove a dead server.
	minAttempts = 3
	minDuration = 10 * time.Second
	// maxGap without an attempt ends a streak that is not sustained, so that stray SYNs do not add up.
	maxGap = 35 * time.Second
	// expiry ends a sustained one. Only traffic can show a repair, unless the pods refuse probes.
	expiry = 5 * time.Minute
	// tolerance is how much two readings of one time can differ.
	tolerance = 500 * time.Millisecond
	// reprobeInterval is the time between probes while the pods refuse them.
	reprobeInterval = 10 * time.Second
	// A port can have both refused and admitted clients, for example because its server bans some of them. Its status
	// must not follow their traffic. For holdDown after a sustained streak, another one therefore needs proof to be
	// reported. If the first was reported because of a returning client, such a client is no proof either,
	// unless the streak continues after holdDown has ended.
	holdDown = time.Hour
)

// streak is a series of attempts on one port without an answer.
type streak struct {
	start           time.Time
	attempts        int
	sustained       bool
	returningClient bool
	heldDown        bool
	// closed is the result of the probes at probedAt.
	closed   bool
	probedAt time.Time
}

// history is the evidence about one port. The zero value has none.
type history struct {
	streak
	lastAttempt time.Time
	// endedAt is the end of the last sustained streak that a policy can explain.
	endedAt time.Time
	// warnedAt is the end of the last streak that was reported because of a returning client.
	warnedAt time.Time
}

// next returns the history after a reading, which is zero for an idle port.
func (h history) next(port handshakes.Port, now time.Time) history {
	answered := h.start.Sub(port.AnsweredAt) < tolerance
	if answered || h.expired(now) {
		h = h.withoutStreak(now)
	}
	isNew := port.AttemptedAt.Sub(h.lastAttempt) > tolerance
	unanswered := port.AttemptedAt.Sub(port.AnsweredAt) > tolerance
	if !isNew || !unanswered {
		return h
	}
	if h.attempts == 0 {
		h.start = port.AttemptedAt
		h.heldDown = now.Sub(h.endedAt) < holdDown
	}
	h.attempts++
	h.lastAttempt = port.AttemptedAt
	h.sustained = h.attempts >= minAttempts && h.lastAttempt.Sub(h.start) >= minDuration
	h.returningClient = h.returningClient || port.ReturningClient
	return h
}

func (h history) expired(now time.Time) bool {
	idle := now.Sub(h.lastAttempt)
	if h.sustained {
		return !h.closed && idle > expiry
	}
	return idle > maxGap
}

func (h history) withoutStreak(now time.Time) history {
	if h.sustained && !h.closed {
		h.endedAt = now
	}
	if h.reason() == v1alpha1.ReasonHandshakesStopped {
		h.warnedAt = now
	}
	h.streak = streak{}
	return h
}

// obsolete reports whether the zero history can replace this one.
func (h history) obsolete(now time.Time) bool {
	return h.attempts == 0 && now.Sub(h.endedAt) >= holdDown
}

// needsProbe is true once in a streak for pods that may be healthy.
func (h history) needsProbe(now time.Time) bool {
	if h.closed {
		return now.Sub(h.probedAt) >= reprobeInterval
	}
	return h.sustained && h.probedAt.IsZero()
}

// afterProbe ends the streak if the port was closed and no longer is.
func (h history) afterProbe(closed bool, now time.Time) history {
	if h.closed && !closed {
		return h.withoutStreak(now)
	}
	h.closed = closed
	h.probedAt = now
	return h
}

// reason returns the reason of v1alpha1.ConditionHandshakesComplete, or "" if there is nothing to report.
func (h history) reason() string {
	switch {
	case h.probedAt.IsZero():
		return ""
	case h.closed:
		return v1alpha1.ReasonTargetPortClosed
	// A client that could connect before has lost its access. A server that bans clients, as with fail2ban, causes that
	// again and again, so it is reported at most once per holdDown.
	case h.returningClient && h.lastAttempt.Sub(h.warnedAt) >= holdDown:
		return v1alpha1.ReasonHandshakesStopped
	case h.heldDown:
		return ""
	default:
		return v1alpha1.ReasonClientsUnanswered
	}
}
