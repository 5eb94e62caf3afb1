package wakeup

import (
	"context"
	"sync"
	"time"
)

// Debounce is how long a loop waits after an event, so that it handles a burst of them at once.
const Debounce = 10 * time.Millisecond

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return Wait[struct{}](ctx, nil, d) }

// Wait waits for a signal, but at most for the timeout. It returns false if ctx ends first.
func Wait[T any](ctx context.Context, signal <-chan T, timeout time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-signal:
	case <-time.After(timeout):
	}
	return true
}

// Run calls work at once and after each signal, until ctx ends. The pause between two calls stays
// between minPause and maxPause, as with kube-proxy's BoundedFrequencyRunner.
func Run[T any](ctx context.Context, signal <-chan T, minPause, maxPause time.Duration, work func()) {
	for ctx.Err() == nil {
		work()
		Sleep(ctx, minPause)
		Wait(ctx, signal, maxPause-minPause)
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
