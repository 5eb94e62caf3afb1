package programmer

import (
	"context"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// AuditInterval bounds how long drift stays: an entry that somebody else
	// deletes is back within it, unless auditRest makes it longer.
	AuditInterval = 30 * time.Second
	// auditRest is how many times as long as an audit took it is until the next: with
	// thousands of keys the kernel writes for seconds what it holds.
	auditRest = 9
	// readWhole is how many keys an audit reads one by one whether anything changed or not.
	// Of more than these, only what digests do not tell may stay longer.
	readWhole = 100
	// readTogether is how many keys a change may have to wait for that an audit has read.
	readTogether = 10
)

// AuditPause returns how long to wait after it took so long to read the kernel's tables.
func AuditPause(took time.Duration) time.Duration { return max(AuditInterval, auditRest*took) }

// audit looks once in a while what others changed behind our back.
func (w *Worker) audit(ctx context.Context) {
	next := time.NewTimer(AuditInterval)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		began := time.Now()
		differ := w.compare(ctx)
		pause := AuditPause(time.Since(began))
		w.lookAt(ctx, differ)
		next.Reset(pause)
	}
}

// Audit has every key worked on.
func (w *Worker) Audit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range w.entries {
		w.queue.Add(key)
	}
}

// lookAt has keys worked on, some with each pass: a change is not to wait for thousands of
// others that are only looked at.
func (w *Worker) lookAt(ctx context.Context, keys []netstate.Key) {
	for some := range slices.Chunk(keys, readTogether) {
		select {
		case <-w.passed: // one that ended before
		default:
		}
		for _, key := range some {
			w.queue.Add(key)
		}
		select {
		case <-ctx.Done():
			return
		case <-w.passed:
		}
	}
}

// compare returns the keys that the kernel holds otherwise than when they were last worked
// on, and some others, each in its turn.
func (w *Worker) compare(ctx context.Context) []netstate.Key {
	if !w.beginReading() {
		w.Audit()
		return nil
	}
	digests, err := w.kernel.Digests(ctx)
	if err != nil {
		// What a pass changes may have interrupted it.
		w.passing.Lock()
		digests, err = w.kernel.Digests(ctx)
		w.passing.Unlock()
	}
	w.mu.Lock()
	meanwhile := w.meanwhile
	w.meanwhile = nil
	w.mu.Unlock()
	if err != nil {
		w.log.Warn("Looking at what the kernel holds; each VIP is read by itself", "error", err)
		w.Audit()
		return nil
	}
	changed, unread := w.changedSince(digests, meanwhile)
	var differ []netstate.Key
	for key, left := range changed {
		// Most changes are those of passes.
		if expected, known := w.kernel.DigestOf(key, left); !known || expected != digests[key] {
			differ = append(differ, key)
		}
	}
	return append(differ, unread...)
}

// changedSince notes the digests. It returns what the last pass left of each key that has changed since
// the audit before, and the keys whose turn it is.
func (w *Worker) changedSince(digests map[netstate.Key]uint64, meanwhile map[netstate.Key]struct{}) (map[netstate.Key]netstate.State, []netstate.Key) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed := map[netstate.Key]netstate.State{}
	for key, e := range w.entries {
		// Of what a pass was changing, half may have been read. The next audit tells.
		if _, changing := meanwhile[key]; !changing && (!e.audited || e.digest != digests[key]) {
			e.digest, e.audited = digests[key], true
			changed[key] = e.outcome.State
		}
	}
	return changed, w.nextUnread()
}

// beginReading notes from now on what is worked on; false if there are so few keys that
// each is read.
func (w *Worker) beginReading() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.entries) <= readWhole {
		return false
	}
	w.meanwhile = map[netstate.Key]struct{}{}
	w.noteMeanwhile(w.working)
	return true
}

// noteMeanwhile notes keys that are worked on while an audit reads. w.mu is held.
func (w *Worker) noteMeanwhile(keys []netstate.Key) {
	if w.meanwhile == nil {
		return
	}
	for _, key := range keys {
		w.meanwhile[key] = struct{}{}
	}
}

// nextUnread returns the keys that are read whole next. w.mu is held.
func (w *Worker) nextUnread() []netstate.Key {
	if len(w.unread) == 0 {
		for key := range w.entries {
			w.unread = append(w.unread, key)
		}
	}
	next := w.unread[:min(readWhole, len(w.unread))]
	w.unread = w.unread[len(next):]
	return next
}
