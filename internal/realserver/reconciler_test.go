package realserver_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

var errBroken = errors.New("broken")

// fakeHost is an in-memory Host. The steps of runReconciler hold its lock, except while time
// advances.
type fakeHost struct {
	mu      sync.Mutex
	state   loopback.RealServerState
	calls   []string
	broken  string // the call that fails
	changes chan netdev.Link
	watches int
}

func newFakeHost() *fakeHost {
	return &fakeHost{state: loopback.RealServerState{Settings: slices.Clone(fresh)}}
}

// called records a call. The caller holds h.mu.
func (h *fakeHost) called(name string) error {
	h.calls = append(h.calls, name)
	if h.broken == name {
		return errBroken
	}
	return nil
}

func (h *fakeHost) Observe(context.Context) (loopback.RealServerState, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	state := h.state
	state.Settings, state.Addresses = slices.Clone(state.Settings), slices.Clone(state.Addresses)
	return state, nil
}

func (h *fakeHost) Configure(_ context.Context, settings []loopback.Setting) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.called("configure"); err != nil {
		return err
	}
	for _, s := range settings {
		h.set(s)
	}
	return nil
}

func (h *fakeHost) set(s loopback.Setting) {
	for i := range h.state.Settings {
		if h.state.Settings[i].Path() == s.Path() {
			h.state.Settings[i] = s
		}
	}
}

func (h *fakeHost) Prepare(_ context.Context, vips []netip.Addr) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.called("prepare"); err != nil {
		return err
	}
	h.state.Addresses = slices.DeleteFunc(h.state.Addresses, func(a loopback.HostAddress) bool { return a.Link == "lo" })
	for _, vip := range vips {
		h.state.Addresses = append(h.state.Addresses, on("lo", vip.String()))
	}
	h.state.Recorded = slices.Clone(vips)
	return nil
}

func (h *fakeHost) Watch(ctx context.Context) (<-chan netdev.Link, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watches++
	changes := make(chan netdev.Link, 1)
	h.changes = changes
	context.AfterFunc(ctx, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.changes == changes {
			h.closeWatch()
		}
	})
	return changes, nil
}

// closeWatch simulates a broken watch.
func (h *fakeHost) closeWatch() {
	close(h.changes)
	h.changes = nil
}

// changed sends an address event to the watcher.
func (h *fakeHost) changed() {
	select {
	case h.changes <- netdev.Link{}:
	default:
	}
}

func (h *fakeHost) Restore(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.called("restore")
}

func newReconciler(h *fakeHost) (*realserver.Reconciler, *bytes.Buffer) {
	var log bytes.Buffer
	return &realserver.Reconciler{
		Host: h, VIPs: addrs("192.0.2.1"), Interval: 10 * time.Second,
		Log: slog.New(slog.NewTextHandler(&log, nil)),
	}, &log
}

func TestSetUpSetsSysctlsBeforeAddingVIPs(t *testing.T) {
	host := newFakeHost()
	reconciler, _ := newReconciler(host)
	if err := reconciler.SetUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"configure", "prepare"}, host.calls); diff != "" {
		t.Error(diff)
	}
}

func TestFailedSetUpIsUndone(t *testing.T) {
	tests := map[string][]string{
		"configure": {"configure", "restore"},
		"prepare":   {"configure", "prepare", "restore"},
	}
	for broken, want := range tests {
		t.Run(broken, func(t *testing.T) {
			host := newFakeHost()
			host.broken = broken
			reconciler, _ := newReconciler(host)
			if err := reconciler.SetUp(t.Context()); !errors.Is(err, errBroken) {
				t.Fatalf("SetUp() = %v", err)
			}
			if diff := cmp.Diff(want, host.calls); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestSetUpRejectsHostAddressWithoutChanges(t *testing.T) {
	host := newFakeHost()
	host.state.Addresses = []loopback.HostAddress{on("eth0", "192.0.2.1")}
	reconciler, _ := newReconciler(host)
	if err := reconciler.SetUp(t.Context()); err == nil || !strings.Contains(err.Error(), "own address on eth0") {
		t.Fatalf("SetUp() = %v", err)
	}
	if len(host.calls) > 0 {
		t.Errorf("unexpected calls: %v", host.calls)
	}
}

// runReconciler sets up the host, starts Run, and calls steps once Run is idle.
func runReconciler(t *testing.T, host *fakeHost, steps func(log *bytes.Buffer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		reconciler, log := newReconciler(host)
		if err := reconciler.SetUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		host.calls = nil
		log.Reset()
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			reconciler.Run(ctx)
		}()
		synctest.Wait()
		host.mu.Lock()
		steps(log)
		host.mu.Unlock()
		stop()
		<-done
	})
}

// after advances the clock and waits until the Reconciler is idle.
func (h *fakeHost) after(d time.Duration) {
	h.mu.Unlock()
	defer h.mu.Lock()
	<-time.After(d)
	synctest.Wait()
}

func TestRunRepairsSysctlAtNextCheck(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(log *bytes.Buffer) {
		host.set(loopback.Setting{Link: "all", Name: sysctl.ARPIgnore})
		host.after(9 * time.Second)
		if len(host.calls) > 0 {
			t.Errorf("calls before the check: %v", host.calls)
		}
		host.after(2 * time.Second)
		if diff := cmp.Diff(configured, host.state.Settings); diff != "" {
			t.Error(diff)
		}
		if !strings.Contains(log.String(), `msg=Repaired what=net.ipv4.conf.all.arp_ignore found=0 now=1`) {
			t.Errorf("unexpected log: %s", log)
		}
		log.Reset()
		host.calls = nil
		host.after(time.Minute)
		if len(host.calls) > 0 || log.Len() > 0 {
			t.Errorf("without deviations: calls %v, log %s; want none", host.calls, log)
		}
	})
}

func TestRunRepairsAddressImmediately(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(log *bytes.Buffer) {
		host.state.Addresses = nil
		host.changed()
		host.after(0)
		if len(host.state.Addresses) != 1 || !strings.Contains(log.String(), "msg=Repaired what=192.0.2.1") {
			t.Errorf("addresses = %v, want the VIP; log: %s", host.state.Addresses, log)
		}
	})
}

func TestRunPausesBetweenRepairs(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(*bytes.Buffer) {
		for range 1000 {
			host.state.Addresses = nil
			host.changed()
			host.after(time.Millisecond)
		}
		if repairs := len(host.calls) / 2; repairs < 5 || repairs > 11 {
			t.Errorf("%d repairs in a second", repairs)
		}
	})
}

func TestRunRestartsBrokenWatch(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(*bytes.Buffer) {
		if host.watches != 1 {
			t.Fatalf("%d watches, want 1", host.watches)
		}
		host.closeWatch()
		host.after(11 * time.Second)
		if host.watches != 2 {
			t.Fatalf("%d watches, want 2", host.watches)
		}
		host.state.Addresses = nil
		host.changed()
		host.after(0)
		if len(host.state.Addresses) != 1 {
			t.Error("the address was not repaired")
		}
	})
}

func TestRunRetriesFailedRepair(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(log *bytes.Buffer) {
		host.broken = "prepare"
		host.state.Addresses = nil
		host.after(11 * time.Second)
		if !strings.Contains(log.String(), "level=ERROR") {
			t.Errorf("no error was logged: %s", log)
		}
		host.broken = ""
		host.after(10 * time.Second)
		if len(host.state.Addresses) != 1 {
			t.Error("the address was not repaired")
		}
		if slices.Contains(host.calls, "restore") {
			t.Error("a failed repair restored the host")
		}
	})
}

func TestRunLogsConflictOnce(t *testing.T) {
	host := newFakeHost()
	runReconciler(t, host, func(log *bytes.Buffer) {
		host.set(loopback.Setting{Link: "eth0", Name: sysctl.ARPIgnore, Value: 3})
		host.after(time.Minute)
		if count := strings.Count(log.String(), "level=WARN"); count != 1 || !strings.Contains(log.String(), "eth0.arp_ignore = 3") {
			t.Errorf("want one warning, got: %s", log)
		}
	})
}
