package podtraffic

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// reuseFactor limits the reading of conntrack to about 2% of the time: a result is reused for
	// this multiple of the time that it took.
	reuseFactor = 50
	// maxWait is how long a scrape waits for new counts before it takes the previous ones.
	maxWait = time.Second
)

type connectionCounts = map[netstate.DestinationKey]netstate.Connections

// census counts open connections in the background, because a dump of conntrack can outlast a scrape.
type census struct {
	dumps singleflight.Group
	last  atomic.Pointer[censusResult]
	// pacer belongs to the running dump.
	pacer wakeup.Pacer
}

type censusResult struct {
	counts     connectionCounts
	validUntil time.Time
}

func (c *census) read(ctx context.Context, dump func() (connectionCounts, error)) (connectionCounts, error) {
	var timeout <-chan time.Time
	if last := c.last.Load(); last != nil {
		if time.Now().Before(last.validUntil) {
			return last.counts, nil
		}
		timeout = time.After(maxWait)
	}
	done := c.dumps.DoChan("", func() (any, error) {
		start := time.Now()
		counts, err := dump()
		if err == nil {
			c.last.Store(&censusResult{counts, start.Add(c.pacer.Pause(reuseFactor, time.Since(start)))})
		}
		return nil, err
	})
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("counting connections: %w", ctx.Err())
	case result := <-done:
		if result.Err != nil {
			return nil, result.Err
		}
	case <-timeout:
	}
	return c.last.Load().counts, nil
}
