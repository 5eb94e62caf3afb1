package podegress

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
)

type fakeKernel struct {
	lossy atomic.Bool
	usage atomic.Pointer[netstate.EgressUsage]
}

func (k *fakeKernel) ProbeEgress(context.Context, Ranges) (map[netip.Addr]bool, error) {
	if k.lossy.Load() {
		return map[netip.Addr]bool{}, nil
	}
	return map[netip.Addr]bool{egresstest.VIP: true}, nil
}

func (k *fakeKernel) EgressUsage(Ranges) (map[netip.Addr]netstate.EgressUsage, error) {
	return map[netip.Addr]netstate.EgressUsage{egresstest.VIP: *k.usage.Load()}, nil
}

func TestMonitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var kernel fakeKernel
		var notified atomic.Bool
		m := NewMonitor(&kernel, func() { notified.Store(true) }, slog.New(slog.DiscardHandler))
		go m.Run(t.Context())
		m.SetPlan(egresstest.Plan(egresstest.Snapshot(egresstest.Pod("mail", podIP))))
		before := v1alpha1.ReasonPending
		for i, step := range []struct {
			lossy bool
			usage netstate.EgressUsage
			lasts time.Duration
			want  string
		}{
			{lossy: true, lasts: time.Second, want: v1alpha1.ReasonPending},
			{lasts: time.Second},
			{lossy: true, lasts: probeInterval + time.Second}, // A takeover.
			{lossy: true, lasts: 5 * time.Second, want: v1alpha1.ReasonRepliesNotReturned},
			{usage: netstate.EgressUsage{Busiest: 4000}, lasts: time.Minute, want: v1alpha1.ReasonPortsExhausted},
			{usage: netstate.EgressUsage{Unanswered: 3}, lasts: time.Minute, want: v1alpha1.ReasonNoReply},
			{usage: netstate.EgressUsage{Unanswered: 3, Answered: 1}, lasts: time.Minute},
		} {
			kernel.lossy.Store(step.lossy)
			kernel.usage.Store(&step.usage)
			time.Sleep(step.lasts)
			synctest.Wait()
			got, _ := m.Problem(egresstest.Name)
			if changed := notified.Swap(false); got != step.want || changed != (got != before) {
				t.Errorf("step %d: the reason is %q, want %q; notified: %t", i, got, step.want, changed)
			}
			before = got
		}
	})
}
