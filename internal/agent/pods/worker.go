package pods

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// Bounds of the backoff after a namespace could not be opened or restored.
const (
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
)

// worker manages one network namespace in its own goroutine. It is the Source of that namespace's
// realserver.Reconciler.
type worker struct {
	podUID          string
	netns, stateDir string
	open            func(netns, stateDir string) (Host, error)
	slots           chan struct{}
	interval        time.Duration
	changed         func()
	log             *slog.Logger

	wake   wakeup.Signal
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine ends

	mu       sync.Mutex
	vips     vipSet
	adopted  bool // vips includes the VIPs of a previous process
	outcome  realserver.Outcome
	problem  string // an error of the worker itself; overrides outcome.Problem
	finished bool   // the namespace is restored, or the worker was stopped
}

// run returns when ctx ends, which leaves the namespace configured, or when no VIP is left and the
// namespace is restored.
func (w *worker) run(ctx context.Context) {
	retries := backoff.New(minBackoff, maxBackoff)
	for {
		started := time.Now()
		err := w.manage(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		w.fail(err)
		if time.Since(started) > maxBackoff {
			retries.Reset()
		}
		if !wakeup.Sleep(ctx, retries.Next()) {
			return
		}
	}
}

// manage opens the namespace, reconciles it while it has VIPs, and then restores it.
func (w *worker) manage(ctx context.Context) (err error) {
	opened, err := w.open(w.netns, w.stateDir)
	if err != nil {
		return fmt.Errorf("opening the network namespace: %w", err)
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	host := limitedHost{Host: opened, slots: w.slots}
	state, err := host.Observe(ctx)
	if err != nil {
		return fmt.Errorf("reading the network namespace's state: %w", err)
	}
	// The previous agent may have left a VIP that is no longer desired, and whose connections are still draining. How
	// long it had left is unknown, so it lingers again from now.
	w.adopt(state.Recorded)
	reconciler := realserver.Reconciler{Host: host, Source: w, Interval: w.interval, Log: w.log}
	reconciler.Run(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := host.Restore(ctx); err != nil {
		return fmt.Errorf("restoring the network namespace: %w", err)
	}
	if err := os.RemoveAll(w.stateDir); err != nil {
		return fmt.Errorf("removing the state directory: %w", err)
	}
	w.finish()
	w.changed()
	return nil
}

// setDesired has no effect on a finished worker. The Agent starts a new one in that case.
func (w *worker) setDesired(vips []podstate.VIP) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.vips.setDesired(vips, time.Now()) {
		w.wake.Notify()
	}
}

// stop ends the worker without restoring the namespace. Its VIPs are no longer reported.
func (w *worker) stop() {
	w.finish()
	w.cancel()
}

func (w *worker) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
	w.outcome = realserver.Outcome{}
}

// active reports whether the worker has a configuration to maintain or to undo.
func (w *worker) active() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.finished
}

// exited reports whether the worker has closed its namespace.
func (w *worker) exited() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// lastOutcome returns the result of the last check, with the worker's own error as its Problem.
func (w *worker) lastOutcome() realserver.Outcome {
	w.mu.Lock()
	defer w.mu.Unlock()
	outcome := w.outcome
	outcome.Problem = cmp.Or(w.problem, outcome.Problem)
	return outcome
}

func (w *worker) adopt(recorded []netip.Addr) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.adopted {
		w.vips.adopt(recorded, time.Now())
		w.adopted = true
	}
}

// fail records an error, and logs it unless it repeats the previous one.
func (w *worker) fail(err error) {
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	w.mu.Lock()
	same := w.problem == text || w.finished
	if !w.finished {
		w.problem, w.outcome = text, realserver.Outcome{}
	}
	w.mu.Unlock()
	if !same {
		w.log.Error("Failed to configure the pod as a real server; retrying", "error", err)
		w.changed()
	}
}

// Desired implements realserver.Source. It drops expired VIPs from the report before the Reconciler
// removes them.
func (w *worker) Desired() realserver.Desired {
	w.mu.Lock()
	desired := w.vips.at(time.Now())
	changed := w.setOutcome(w.outcome, desired)
	w.mu.Unlock()
	if changed {
		w.changed()
	}
	return desired
}

// Changed implements realserver.Source.
func (w *worker) Changed() <-chan struct{} { return w.wake }

// Checked implements realserver.Source.
func (w *worker) Checked(outcome realserver.Outcome) {
	w.mu.Lock()
	changed := w.setOutcome(outcome, w.vips.at(time.Now())) || w.problem != ""
	w.problem = ""
	w.mu.Unlock()
	if changed {
		w.changed()
	}
}

// setOutcome stores outcome without expired VIPs, and reports whether it changed. The caller holds
// w.mu.
func (w *worker) setOutcome(outcome realserver.Outcome, desired realserver.Desired) (changed bool) {
	if w.finished {
		return false
	}
	before := w.outcome
	outcome.VIPs = slices.DeleteFunc(slices.Clone(outcome.VIPs), func(vip netip.Addr) bool {
		return !slices.Contains(desired.VIPs, vip) && !slices.Contains(desired.Lingering, vip)
	})
	slices.SortFunc(outcome.VIPs, netip.Addr.Compare)
	w.outcome = outcome
	return !slices.Equal(before.VIPs, outcome.VIPs) || !slices.Equal(before.Addresses, outcome.Addresses) ||
		before.Problem != outcome.Problem
}
