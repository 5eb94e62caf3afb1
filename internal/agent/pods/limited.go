package pods

import (
	"context"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
)

// limitedHost waits for a slot before each operation. Entering a namespace occupies a thread, and a
// node can have hundreds of pods.
type limitedHost struct {
	Host
	slots chan struct{}
}

func (l limitedHost) with(ctx context.Context, work func() error) error {
	select {
	case l.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-l.slots }()
	return work()
}

// Observe waits for a slot.
func (l limitedHost) Observe(ctx context.Context) (state loopback.RealServerState, err error) {
	err = l.with(ctx, func() error {
		state, err = l.Host.Observe(ctx)
		return err
	})
	return state, err
}

// Configure waits for a slot.
func (l limitedHost) Configure(ctx context.Context, settings []loopback.Setting) error {
	return l.with(ctx, func() error { return l.Host.Configure(ctx, settings) })
}

// Prepare waits for a slot.
func (l limitedHost) Prepare(ctx context.Context, vips []netip.Addr) error {
	return l.with(ctx, func() error { return l.Host.Prepare(ctx, vips) })
}

// Restore waits for a slot.
func (l limitedHost) Restore(ctx context.Context) error {
	return l.with(ctx, func() error { return l.Host.Restore(ctx) })
}
