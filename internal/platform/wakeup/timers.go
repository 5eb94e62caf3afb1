package wakeup

import (
	"context"
	"sync/atomic"
	"time"
)

// Waking an idle process costs more than most of its periodic work. Loops whose intervals are
// multiples of each other therefore wake at the same instants.

// phase is the time of one tick, in nanoseconds of the wall clock.
var phase atomic.Int64

// AlignTicks makes this instant a tick of every interval, for a library that has just started
// tickers of its own.
func AlignTicks() { phase.Store(time.Now().UnixNano()) }

// NextTick returns the time until the next tick of an interval. The result is positive and at most
// the interval, even if the clock is set.
func NextTick(interval time.Duration) time.Duration {
	return interval - SinceTick(time.Now(), interval)
}

// SinceTick returns how long after a tick of an interval t is. The result is less than the interval, and not negative.
func SinceTick(t time.Time, interval time.Duration) time.Duration {
	return (time.Duration(t.UnixNano()-phase.Load())%interval + interval) % interval
}

// SleepUntilTick waits for NextTick. It returns false if ctx ends first.
func SleepUntilTick(ctx context.Context, interval time.Duration) bool {
	return Sleep(ctx, NextTick(interval))
}
