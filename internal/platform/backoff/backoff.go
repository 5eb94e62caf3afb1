// Package backoff provides the exponential backoff of all retry loops outside work queues.
package backoff

import (
	"math"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// Backoff is a wait.Backoff that can be reset. It is not safe for concurrent use.
type Backoff struct{ initial, current wait.Backoff }

// New returns delays that start at first and double up to limit.
func New(first, limit time.Duration) *Backoff {
	initial := wait.Backoff{Duration: min(first, limit), Factor: 2, Cap: limit, Steps: math.MaxInt}
	return &Backoff{initial, initial}
}

// Next returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration { return b.current.Step() }

// Reset returns to the first delay.
func (b *Backoff) Reset() { b.current = b.initial }
