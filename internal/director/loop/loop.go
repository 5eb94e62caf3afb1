// Package loop provides the cancelable waits that the director's goroutines share.
package loop

import (
	"context"
	"sync"
	"time"
)

// Debounce is how long a loop waits after an event, so that it handles a burst of them at once.
const Debounce = 10 * time.Millisecond

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Restart calls run until ctx ends. On each signal it cancels run, waits for it to return and
// calls it again.
func Restart(ctx context.Context, signal <-chan struct{}, run func(context.Context)) {
	for ctx.Err() == nil {
		inner, cancel := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() { run(inner) })
		select {
		case <-ctx.Done():
		case <-signal:
		}
		cancel()
		wg.Wait()
	}
}
