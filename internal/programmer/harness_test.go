package programmer

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// harness is a Worker with an in-memory kernel.
type harness struct {
	*Worker
	healthyServers

	t      *testing.T
	fake   *kerneltest.Fake
	faulty *kerneltest.Faulty

	mu       sync.Mutex
	statuses map[netip.Addr]health.Status
	notified []netstate.Key
	// failures are the outcomes with an error that notifications have shown.
	failures []Outcome
	// peer returns the active director's results. It may be nil.
	peer func(plan.Desired) PeerStatuses
}

func newHarness(t *testing.T, fake *kerneltest.Fake) *harness {
	t.Helper()
	if err := fake.Prepare(t.Context(), kerneltest.ContractNode); err != nil {
		t.Fatal(err)
	}
	b := &harness{t: t, fake: fake, faulty: kerneltest.NewFaulty(fake, errBroken), statuses: map[netip.Addr]health.Status{}}
	b.Worker = New(Config{Kernel: b.faulty, Servers: b, Listener: b, Log: slog.New(slog.DiscardHandler)})
	return b
}

func (b *harness) Report(p health.Probe) health.Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	return health.Report{Status: b.statuses[p.Target.Addr]}
}

func (b *harness) PeerStatuses(desired plan.Desired) PeerStatuses {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.peer == nil {
		return PeerStatuses{}
	}
	return b.peer(desired)
}

func (b *harness) VIPChanged(key netstate.Key) {
	checkIndex(b.t, b.Store)
	outcome, _ := b.Store.Outcome(key)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notified = append(b.notified, key)
	if outcome.Err != nil {
		b.failures = append(b.failures, outcome)
	}
}

func (b *harness) setPeer(peer func(plan.Desired) PeerStatuses) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peer = peer
}

// useKernel replaces the kernel. Call it before run.
func (b *harness) useKernel(k Kernel) { b.kernel, b.reconciler.kernel = k, k }

// unready returns the keys that AnyUnready counts.
func (b *harness) unready() []netstate.Key {
	if !b.AnyUnready() {
		return nil
	}
	b.Worker.mu.Lock()
	defer b.Worker.mu.Unlock()
	return b.Store.list(b.settings.unready())
}

// run starts the worker until the test ends. It must be called in a synctest bubble.
func (b *harness) run(t *testing.T) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	t.Cleanup(func() { end(); running.Wait(); checkIndex(t, b.Store) })
	synctest.Wait()
}

func (b *harness) setHealth(server netip.Addr, status health.Status) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.statuses[server] = status
}

func (b *harness) takeNotifications() []netstate.Key {
	b.mu.Lock()
	defer b.mu.Unlock()
	notified := b.notified
	b.notified = nil
	return notified
}

// healthyServers is a Servers and a Listener. All its checks pass, and it sends the changed keys to a channel, if it has one.
type healthyServers struct{ changed chan netstate.Key }

func (healthyServers) Report(health.Probe) health.Report      { return health.Report{Status: health.Up} }
func (healthyServers) Ejected(netstate.Key) ejection.Set      { return nil }
func (healthyServers) PeerStatuses(plan.Desired) PeerStatuses { return PeerStatuses{} }
func (healthyServers) PodRuns(plan.PodAddress) bool           { return true }
func (healthyServers) Repaired(string)                        {}

func (s healthyServers) VIPChanged(key netstate.Key) {
	if s.changed != nil {
		s.changed <- key
	}
}

func (s healthyServers) newWorker(kernel Kernel, log slog.Handler) *Worker {
	return New(Config{Kernel: kernel, Servers: s, Listener: s, Log: slog.New(log)})
}
