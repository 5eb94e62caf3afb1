package handoff

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/bulksync"
)

const (
	// transferStartTime is how long after the start of the daemons a transfer has usually begun. It matters only
	// with a shorter preemption delay.
	transferStartTime = 15 * time.Second
	// transferPause is the longest time between two messages of a transfer that makes progress.
	transferPause = 5 * time.Second
)

// warmUp is what decides whether a director is cold.
type warmUp struct {
	// startedAt is when the daemons started, and delay is the pool's preemption delay. By its end, the kernels of
	// the peers have sent every connection that carries traffic.
	startedAt time.Time
	delay     time.Duration
	transfer  bulksync.Status
	// heardAt is when a part of the transfer last arrived while the director was cold.
	heardAt time.Time
	// spreads means that all directors forward some VIP.
	spreads bool
}

// coldUntil returns when the director stops being cold, unless the transfer makes further progress.
func (w warmUp) coldUntil() time.Time {
	timer := w.startedAt.Add(w.delay)
	switch {
	case w.transfer.Warm && !w.spreads:
		return time.Time{}
	case w.transfer.Warm || w.transfer.Complete || w.transfer.Failure != bulksync.NoFailure:
		// No transfer has the connections of a spread VIP, and only this timer keeps routers away until they have arrived.
		return timer
	default:
		return latest(timer, w.startedAt.Add(transferStartTime), w.heardAt.Add(transferPause))
	}
}

func latest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if t.After(first) {
			first = t
		}
	}
	return first
}
