package pipeline

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// removals delays the removal of VIPs until a strict removal.Guard allows it.
type removals struct {
	listDesired func(context.Context) (map[netstate.Key]struct{}, error)
	// programmed returns the VIPs that are in service.
	programmed func() []netstate.Key
	withdraw   func(netstate.Key)
	log        *slog.Logger
	requested  wakeup.Signal

	mu      sync.Mutex
	pending map[netstate.Key]struct{}
	// late holds the requests that came after the list of a confirmation began, and is nil at other times.
	late  map[netstate.Key]struct{}
	guard removal.Guard
	// generation counts the calls of reset. A list from an earlier generation confirms nothing.
	generation int
}

func newRemovals(
	listDesired func(context.Context) (map[netstate.Key]struct{}, error), programmed func() []netstate.Key, withdraw func(netstate.Key), log *slog.Logger,
) *removals {
	return &removals{
		listDesired: listDesired, programmed: programmed, withdraw: withdraw, log: log,
		requested: wakeup.NewSignal(), pending: map[netstate.Key]struct{}{}, guard: removal.Guard{Strict: true},
	}
}

func (r *removals) request(key netstate.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[key] = struct{}{}
	if r.late != nil {
		r.late[key] = struct{}{}
	}
	r.requested.Notify()
}

func (r *removals) cancel(key netstate.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, key)
	delete(r.late, key)
}

// reset cancels all requests and any pending confirmation. The next removal needs its own
// confirmation, as it does at startup.
func (r *removals) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.pending)
	clear(r.late)
	r.guard = removal.Guard{Strict: true}
	r.generation++
}

// run processes requests until ctx ends. The next process adopts any VIP that is still pending.
func (r *removals) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.requested:
		}
		if r.await(ctx) {
			r.flush()
			r.repeatLate()
		}
	}
}

// await blocks until the pending removals may proceed. It returns false if ctx ends first.
func (r *removals) await(ctx context.Context) bool {
	for {
		keys := r.programmed()
		total := len(keys)
		r.mu.Lock()
		action, delay := r.guard.Next(time.Now(), len(r.onlyPending(keys)), total)
		generation := r.generation
		r.mu.Unlock()
		if action == removal.Remove || action == removal.Confirm && r.confirm(ctx, generation) {
			return true
		}
		if !wakeup.Sleep(ctx, delay) {
			return false
		}
	}
}

// onlyPending filters keys in place. The caller holds mu.
func (r *removals) onlyPending(keys []netstate.Key) []netstate.Key {
	return slices.DeleteFunc(keys, func(key netstate.Key) bool {
		_, pending := r.pending[key]
		return !pending
	})
}

// confirm cancels the removal of VIPs that the API server still lists, and reports whether it
// responded within the same generation.
func (r *removals) confirm(ctx context.Context, generation int) bool {
	r.mu.Lock()
	r.late = map[netstate.Key]struct{}{}
	r.mu.Unlock()
	desired, err := r.listDesired(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	// The director has left its pool since the list was requested. Accepting the list would let the first removal in
	// the next pool proceed without a confirmation of its own.
	if r.generation != generation {
		return false
	}
	if err != nil {
		r.log.Warn("Failed to confirm the removal of VIPs; keeping them", "error", err)
		r.guard.ConfirmFailed(time.Now())
		return false
	}
	for key := range desired {
		delete(r.pending, key)
	}
	r.guard.Confirmed()
	return true
}

// repeatLate starts the next batch with the late requests. The list may be older than their deletions, and the
// planner does not repeat a request that the list has canceled.
func (r *removals) repeatLate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.pending, r.late) // Each of these requests has notified requested.
	r.late = nil
}

// flush withdraws the pending VIPs. It discards requests for VIPs that were never programmed, such
// as those of a rejected VirtualServer.
func (r *removals) flush() {
	keys := r.programmed()
	r.mu.Lock()
	keys = r.onlyPending(keys)
	clear(r.pending)
	for _, key := range keys {
		r.pending[key] = struct{}{}
	}
	r.mu.Unlock()
	for _, key := range keys {
		// The lock makes a concurrent cancel wait, so that its new plan follows the withdrawal.
		r.mu.Lock()
		if _, pending := r.pending[key]; pending {
			delete(r.pending, key)
			r.log.Info("Withdrawing a VIP that no VirtualServer names", "vip", key)
			r.withdraw(key)
		}
		r.mu.Unlock()
	}
}
