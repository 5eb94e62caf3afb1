package podegress

import (
	"context"
	"errors"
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
	lossy   atomic.Bool
	usage   atomic.Pointer[traffic]
	samples uint16
}

// traffic has the number of servers in each sample. Only the old ones keep their connections from sample to sample.
type traffic struct {
	busiest, answering, silent, oldAnswering, oldSilent int
	unreadable                                          bool
}

func (k *fakeKernel) ProbeEgress(context.Context, Ranges, func(netip.Addr) []netip.Addr) (map[netip.Addr]bool, error) {
	if k.lossy.Load() {
		return map[netip.Addr]bool{}, nil
	}
	return map[netip.Addr]bool{egresstest.VIP: true}, nil
}

func (k *fakeKernel) EgressUsage(Ranges) (map[netip.Addr]netstate.EgressUsage, error) {
	now := k.usage.Load()
	if now.unreadable {
		return nil, errors.New("the dump was interrupted")
	}
	usage := netstate.EgressUsage{Busiest: now.busiest, Connections: map[netstate.EgressConnection]netstate.Present{}}
	add := func(servers int, port uint16, answered bool) {
		for i := range servers {
			server := netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(i)}), 25)
			usage.Connections[netstate.EgressConnection{Server: server, Port: port, Answered: answered}] = netstate.Present{}
		}
	}
	k.samples++
	add(now.answering, k.samples, true)
	add(now.silent, k.samples, false)
	add(now.oldAnswering, 0, true)
	add(now.oldSilent, 0, false)
	return map[netip.Addr]netstate.EgressUsage{egresstest.VIP: usage}, nil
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
			usage traffic
			lasts time.Duration
			want  string
		}{
			{lossy: true, lasts: time.Second, want: v1alpha1.ReasonPending},
			{lasts: time.Second},
			{lossy: true, lasts: probeInterval + time.Second}, // A takeover.
			{lossy: true, lasts: 5 * time.Second, want: v1alpha1.ReasonRepliesNotReturned},
			{usage: traffic{busiest: 4000}, lasts: time.Minute, want: v1alpha1.ReasonPortsExhausted},
			{usage: traffic{unreadable: true}, lasts: time.Minute, want: v1alpha1.ReasonPortsExhausted},
			{usage: traffic{oldSilent: 1}, lasts: 2 * time.Minute},
			{usage: traffic{silent: 1}, lasts: time.Minute, want: v1alpha1.ReasonServersSilent},
			{usage: traffic{oldAnswering: 1}, lasts: time.Minute},
			{usage: traffic{silent: 5, oldAnswering: 1}, lasts: time.Minute, want: v1alpha1.ReasonServersSilent},
			{usage: traffic{silent: 5}, lasts: time.Minute, want: v1alpha1.ReasonNoReply},
			{usage: traffic{silent: 5, answering: 1}, lasts: time.Minute},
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
