// Package wakeup lets a producer wake a loop in another goroutine without blocking. Use a Signal
// when the loop rereads its whole input, and a Set when it needs to know which keys changed.
// Controllers that need retries or rate limits use client-go's workqueue instead.
package wakeup

import (
	"context"
	"sync"
)

// Signal is a channel that holds at most one pending wake-up, so a burst of events costs the
// receiver one iteration.
type Signal chan struct{}

// NewSignal returns a Signal with no wake-up pending.
func NewSignal() Signal { return make(Signal, 1) }

// Notify wakes the receiver. It never blocks, and does nothing on a nil Signal.
func (s Signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Await waits for a wake-up. It returns false if ctx ends first.
func (s Signal) Await(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-s:
		return true
	}
}

// Set collects changed keys until the receiver takes them. It is safe for concurrent use.
type Set[K comparable] struct {
	// Signal is notified after every Add.
	Signal Signal

	mu   sync.Mutex
	keys map[K]struct{}
}

// NewSet returns an empty Set.
func NewSet[K comparable]() *Set[K] { return &Set[K]{Signal: NewSignal()} }

// Add records keys and wakes the receiver. It never blocks.
func (s *Set[K]) Add(keys ...K) {
	s.mu.Lock()
	if s.keys == nil {
		s.keys = map[K]struct{}{}
	}
	for _, key := range keys {
		s.keys[key] = struct{}{}
	}
	s.mu.Unlock()
	s.Signal.Notify()
}

// Take returns the keys added since the previous call, and empties the Set.
func (s *Set[K]) Take() map[K]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := s.keys
	s.keys = nil
	return keys
}
