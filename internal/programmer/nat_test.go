package programmer

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// translatingKernel fails its test whenever it has a destination that the guard does not know.
type translatingKernel struct {
	*kerneltest.Fake
	t            *testing.T
	known        atomic.Pointer[netstate.Translation]
	noForwarding atomic.Bool
}

func (k *translatingKernel) check() {
	for key := range k.State().Destinations {
		if known := k.known.Load(); known == nil || !slices.Contains(known.Servers, key.Addr) {
			k.t.Errorf("the kernel has %s, but the guard knows %v", key, known)
		}
	}
}

func (k *translatingKernel) SetTranslation(_ context.Context, t netstate.Translation) error {
	k.known.Store(&t)
	k.check()
	return nil
}

func (k *translatingKernel) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	defer k.check()
	return k.Fake.ApplyAll(ctx, ops)
}

func (k *translatingKernel) CheckForwarding(context.Context, netip.Addr) error {
	if k.noForwarding.Load() {
		return netstate.ErrForwardingDisabled
	}
	return nil
}

func (k *translatingKernel) start() *harness {
	b := newHarness(k.t, k.Fake)
	b.useKernel(k)
	b.run(k.t)
	return b
}

func translated(key netstate.Key, servers ...netip.Addr) plan.Desired {
	d := plantest.Plan(key, servers...)
	for k := range d.State.Destinations {
		d.State.Destinations[k] = netstate.Destination{Method: netstate.NAT, Weight: 1}
	}
	return d
}

func TestGuardKnowsEachNATDestinationThroughout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &translatingKernel{Fake: kerneltest.NewFake(), t: t}
		b := k.start()
		for _, step := range []func(){
			func() { b.Program(translated(vip1, rs1)) },
			func() { b.Program(translated(vip2, rs2)) },
			func() { keys := b.Forget(); b.runBatch(t.Context(), keys...); b.Adopt(keys) }, // A restart.
			func() { b.Program(translated(vip1, rs1)) },
			func() { b.Program(translated(vip2, rs1)) },
		} {
			step()
			time.Sleep(time.Minute)
		}
		if got := k.known.Load().Servers; !slices.Equal(got, []netip.Addr{rs1}) {
			t.Errorf("the guard knows %v, want only %s", got, rs1)
		}
	})
}

func TestDisabledForwardingFailsNATUntilItIsEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &translatingKernel{Fake: kerneltest.NewFake(), t: t}
		b := k.start()
		b.Program(translated(vip1, rs1))
		for _, disabled := range []bool{false, true, false} {
			k.noForwarding.Store(disabled)
			time.Sleep(2 * AuditInterval)
			failures := b.Store.PersistentFailures()
			if reported := len(failures) == 1 && errors.Is(failures[0].Err, netstate.ErrForwardingDisabled); reported != disabled {
				t.Errorf("failures = %v while forwarding is disabled: %t", failures, disabled)
			}
		}
	})
}
