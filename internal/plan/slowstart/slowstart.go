// Package slowstart computes the weight of a server that has recently come up. Directors and
// agents share its Ramp.
package slowstart

import (
	"time"
)

const (
	// MaxSteps is the largest number of steps in a ramp.
	MaxSteps = 18
	// MinStep is the minimum time between steps, and between the reconciles that they cause.
	MinStep = 500 * time.Millisecond
	// Scale multiplies weights during slow start, so that a tenth of a weight is a whole number.
	Scale = 100
)

// Ramp raises a weight from a tenth of Full to Full in equal steps over Duration. It uses integer
// arithmetic, so that a position on the ramp can be recovered from its weight.
type Ramp struct {
	Full     uint32
	Duration time.Duration
}

func (r Ramp) steps() int64 {
	return min(max(int64(r.Duration/MinStep), 1), MaxSteps)
}

// Weight returns the weight after the elapsed time.
func (r Ramp) Weight(elapsed time.Duration) uint32 {
	if elapsed >= r.Duration {
		return r.Full
	}
	return r.after(r.step(elapsed))
}

// after returns the weight after the given number of steps.
func (r Ramp) after(step int64) uint32 {
	n := r.steps()
	return max(uint32(int64(r.Full)*(n+9*step)/(10*n)), 1)
}

// step returns the number of steps completed in the elapsed time.
func (r Ramp) step(elapsed time.Duration) int64 {
	return int64(elapsed) * r.steps() / int64(r.Duration)
}

// begin returns the start time of a step.
func (r Ramp) begin(step int64) time.Duration {
	n := r.steps()
	return time.Duration((step*int64(r.Duration) + n - 1) / n)
}

// Until returns the time from elapsed to the next step.
func (r Ramp) Until(elapsed time.Duration) time.Duration {
	return r.begin(r.step(elapsed)+1) - elapsed
}

// At returns the earliest elapsed time at which the ramp reaches weight.
func (r Ramp) At(weight uint32) time.Duration {
	if weight >= r.Full {
		return r.Duration
	}
	var step int64
	for r.after(step) < weight {
		step++
	}
	return r.begin(step)
}
