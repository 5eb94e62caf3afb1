package hosts

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// leaseInterval is the time between two reads of a silent node's Lease, and the timeout of each.
	leaseInterval = 2 * time.Second
	// renewalTTL exceeds the 10 s between a kubelet's renewals.
	renewalTTL = 15 * time.Second
	// maxConcurrentProbes bounds the threads that wait for TCP probes.
	maxConcurrentProbes = 32
)

// Run collects further evidence on hosts that have stopped answering, until ctx ends. It is idle while all answer.
func (t *Table) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	repeat := func(start wakeup.Signal, interval time.Duration, step func(context.Context) (needed bool)) {
		for start.Await(ctx) {
			for ctx.Err() == nil && step(ctx) {
				wakeup.Sleep(ctx, interval)
			}
		}
	}
	wg.Go(func() { repeat(t.echoStopped, proofInterval, t.probeWatched) })
	if t.probes.RenewedAt != nil {
		repeat(t.fellSilent, leaseInterval, t.readLeases)
	}
}

// probeWatched tells a dead host from one that limits or blocks ICMP.
func (t *Table) probeWatched(context.Context) (needed bool) {
	stopped := t.matching(func(r *record, _ time.Time) bool { return r.link.result.echo == Stopped })
	var probes errgroup.Group
	probes.SetLimit(maxConcurrentProbes)
	for addr, r := range stopped {
		if now := time.Now(); r.link.port != 0 && !r.witnesses.checked(now) && r.assess(now).Reach != Unreachable {
			probes.Go(func() error {
				t.probeTCP(netip.AddrPortFrom(addr, r.link.port))
				return nil
			})
		}
	}
	_ = probes.Wait()
	return len(stopped) > 0
}

func (t *Table) probeTCP(host netip.AddrPort) {
	if t.probes.TCP != nil {
		replied := t.probes.TCP(host)
		t.update(host.Addr(), func(r *record, now time.Time) { r.addTCP(replied, now) })
	}
}

func (t *Table) readLeases(ctx context.Context) (needed bool) {
	silent := t.matching(func(r *record, now time.Time) bool { return r.witnesses.needed(now) })
	for addr := range silent {
		read, cancel := context.WithTimeout(ctx, leaseInterval)
		renewal, err := t.probes.RenewedAt(read, addr)
		cancel()
		if err == nil {
			t.update(addr, func(r *record, now time.Time) { r.witnesses.recordLease(renewal, now) })
		}
	}
	return len(silent) > 0
}
