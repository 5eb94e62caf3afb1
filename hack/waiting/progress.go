package waiting

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

const reportInterval = 20 * time.Second

// Report periodically prints what, a running activity, with its duration, until stop is called.
func Report(out io.Writer, what string) (stop func()) {
	began := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for For(ctx, reportInterval) == nil {
			fmt.Fprintf(out, "%s: %s\n", what, time.Since(began).Round(time.Second))
		}
	})
	return func() {
		cancel()
		reporting.Wait()
	}
}

// WhileProgressing is like Until, but prints each new state that poll returns, and starts the timeout
// again. A state that occurred before is no progress, so flapping ends in a timeout too.
func WhileProgressing(ctx context.Context, out io.Writer, timeout time.Duration, what string, poll func() (state string, done bool, err error)) error {
	seen := map[string]bool{}
	for {
		var state string
		var done bool
		err := Until(ctx, timeout, what, func() (_ bool, err error) {
			state, done, err = poll()
			return done || !seen[state], err
		})
		if err != nil || done {
			return err
		}
		seen[state] = true
		fmt.Fprintf(out, "waiting for %s: %s\n", what, state)
	}
}
