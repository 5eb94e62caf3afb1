package harness

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
)

// concurrentWrites is enough to saturate an API server on two cores.
const concurrentWrites = 16

// WriteEach calls write concurrently for each number below count.
func WriteEach(ctx context.Context, count int, write func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentWrites)
	for i := range count {
		group.Go(func() error { return Retry(ctx, func(ctx context.Context) error { return write(ctx, i) }) })
	}
	return group.Wait()
}

// Retry repeats a request, which can fail while the API server is overloaded.
func Retry(ctx context.Context, request func(context.Context) error) error {
	return programs.Poll(ctx, 200*time.Millisecond, 2*time.Minute, request)
}
