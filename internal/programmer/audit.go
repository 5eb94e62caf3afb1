package programmer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// AuditInterval is the minimum time between audits, which repair changes by other programs.
	AuditInterval = 30 * time.Second
	// auditBackoff multiplies an audit's duration to get the pause after it. With thousands of
	// VIPs, dumping the kernel's tables takes seconds.
	auditBackoff = 9
	// auditSample is how many keys each audit reads in full, in rotation, to find changes that
	// digests do not cover.
	auditSample = 100
	// auditBatch is how many keys an audit queues at once, which bounds the delay of real changes.
	auditBatch = 10
)

// AuditPause returns the pause after a dump of the kernel's tables that took the given time.
func AuditPause(pacer *wakeup.Pacer, took time.Duration) time.Duration {
	return max(AuditInterval, pacer.Pause(auditBackoff, took))
}

func (w *Worker) audit(ctx context.Context) {
	timer := time.NewTimer(AuditInterval)
	defer timer.Stop()
	var pacer wakeup.Pacer
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.services.requested:
			for _, key := range w.services.suspects(ctx) {
				w.Recheck(key)
			}
			continue
		case <-timer.C:
		}
		w.urgent.Wait(ctx)
		start := time.Now()
		suspects := w.findDrift(ctx)
		pause := AuditPause(&pacer, time.Since(start))
		// Audits share the queue with real changes, such as a failed server. Each chunk therefore waits for a
		// batch to finish, so that such a change never queues behind the whole audit.
		for keys := range slices.Chunk(suspects, auditBatch) {
			w.urgent.Wait(ctx)
			select {
			case <-w.batchDone: // Discard the signal of an earlier batch.
			default:
			}
			w.enqueue(keys...)
			select {
			case <-ctx.Done():
				return
			case <-w.batchDone:
			}
		}
		timer.Reset(pause)
	}
}

// findDrift returns the keys whose digest differs from their last outcome, followed by the next
// sample. If there are few keys or the dump fails, it queues all keys instead.
func (w *Worker) findDrift(ctx context.Context) []netstate.Key {
	if keys := w.Store.matching(everything); len(keys) <= auditSample {
		w.enqueue(keys...)
		return nil
	}
	w.drift.startDump()
	digests, err := w.kernel.Digests(ctx)
	if err != nil {
		// A dump can take seconds, so the first attempt runs beside the batches. One of them may have interrupted
		// it, so the second attempt keeps them out.
		w.busy.Lock()
		digests, err = w.kernel.Digests(ctx)
		w.busy.Unlock()
	}
	if err != nil {
		w.drift.endDump(nil, nil)
		w.log.Warn("Failed to dump the kernel's tables; reading each VIP separately", "error", err)
		w.EnqueueAll()
		return nil
	}
	states := w.Store.observed()
	changed, sample := w.drift.endDump(digests, states)
	// Most digests change because of the worker's own operations.
	changed = slices.DeleteFunc(changed, func(key netstate.Key) bool {
		expected, ok := w.kernel.DigestOf(key, states[key])
		return ok && expected == digests[key]
	})
	return append(changed, sample...)
}

// driftTracker remembers the digests of the last audit, so that the next one examines only keys
// that changed. The zero value is ready, and it is safe for concurrent use.
type driftTracker struct {
	mu sync.Mutex
	// digests omits keys whose outcome has changed since their last audit.
	digests map[netstate.Key]uint64
	batch   []netstate.Key
	// overlapping lists the keys that were reconciled during the dump, if dumping is set.
	dumping     bool
	overlapping []netstate.Key
	// rotation holds the keys that have not been sampled in this round.
	rotation []netstate.Key
}

// setBatch sets the keys that are being reconciled.
func (d *driftTracker) setBatch(keys []netstate.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.batch = keys
	if d.dumping {
		d.overlapping = append(d.overlapping, keys...)
	}
}

// invalidate makes the next audit examine the key, even if its digest is the same again by then.
func (d *driftTracker) invalidate(key netstate.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.digests, key)
}

func (d *driftTracker) startDump() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dumping, d.overlapping = true, slices.Clone(d.batch)
}

// endDump stores the digests of the keys in states, and forgets all others. It returns the keys
// whose digest changed, and the next sample. Keys that were reconciled during the dump may have
// been read halfway, and are left to the next audit.
func (d *driftTracker) endDump(digests map[netstate.Key]uint64, states map[netstate.Key]netstate.State) (changed, sample []netstate.Key) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.digests
	d.digests = make(map[netstate.Key]uint64, len(states))
	for key := range states {
		d.digests[key] = digests[key]
	}
	for _, key := range d.overlapping {
		delete(d.digests, key)
	}
	d.dumping, d.overlapping = false, nil
	for key, digest := range d.digests {
		if old, ok := before[key]; !ok || old != digest {
			changed = append(changed, key)
		}
	}
	if len(d.rotation) == 0 {
		d.rotation = slices.Collect(maps.Keys(states))
	}
	n := min(auditSample, len(d.rotation))
	sample, d.rotation = d.rotation[:n], d.rotation[n:]
	return changed, sample
}

// Recheck reconciles a key that another program may have changed. It ignores unknown keys.
func (w *Worker) Recheck(key netstate.Key) {
	if _, known := w.Store.Outcome(key); known {
		w.enqueue(key)
	}
}

// reportDrift reports the first difference between the kernel and the state in which the worker left it.
func (r *reconciler) reportDrift(previous Outcome, have netstate.State) {
	if !previous.Programmed {
		return
	}
	ops := slices.DeleteFunc(netstate.Diff(have, previous.State), func(op netstate.Op) bool {
		change, isGuard := op.(netstate.GuardChange)
		return isGuard && netstate.Pauses(have, previous.State, change.Entry)
	})
	if len(ops) > 0 {
		r.listener.Repaired(fmt.Sprintf("the VIP %s (%s)", ops[0].Key(), ops[0]))
	}
}
