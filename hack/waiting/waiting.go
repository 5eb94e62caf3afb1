// Package waiting provides cancelable polling (Until) and sleeping (For) for tests and tools.
package waiting

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const pollInterval = 100 * time.Millisecond

// Until polls until done returns true and no error. On timeout it returns an error that includes
// what, a description of the awaited event, and the last error of done.
func Until(ctx context.Context, timeout time.Duration, what string, done func() (bool, error)) error {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		ok, err := done()
		if err == nil && ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(ctx.Err(), err))
		case <-ticker.C:
		}
	}
}

// For sleeps for d, or until ctx is canceled.
func For(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
