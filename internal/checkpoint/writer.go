package checkpoint

import (
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Writer keeps a checkpoint file up to date in the background.
type Writer struct {
	file     saver
	snapshot func() Checkpoint
	interval time.Duration
	onError  func(error)

	dirty   wakeup.Signal
	closing chan struct{}
	closed  sync.WaitGroup
	once    sync.Once
	last    error
}

// maxBackoff bounds the pause after a failed write.
const maxBackoff = 30 * time.Second

// restFactor is the pause after a write as a multiple of its duration. It limits writing to a tenth
// of the time while thousands of keys change one after another.
const restFactor = 9

// NewWriter returns a Writer that saves the result of snapshot to path after each call of Changed.
// Writes are at least interval apart, so a burst of changes costs one. The snapshot is taken on the
// Writer's goroutine. A failed write is reported to onError and retried with exponential backoff.
// The caller must call Close.
func NewWriter(path string, interval time.Duration, snapshot func() Checkpoint, onError func(error)) *Writer {
	w := &Writer{
		file: saver{path: path}, snapshot: snapshot, interval: interval, onError: onError,
		dirty: wakeup.NewSignal(), closing: make(chan struct{}),
	}
	w.closed.Go(w.run)
	return w
}

// Changed marks the file as out of date. It never blocks.
func (w *Writer) Changed() { w.dirty.Notify() }

// Close writes pending changes and stops the Writer. It returns the error of the last write.
func (w *Writer) Close() error {
	w.once.Do(func() { close(w.closing) })
	w.closed.Wait()
	return w.last
}

func (w *Writer) run() {
	delays := backoff.New(w.interval, max(w.interval, maxBackoff))
	var pacer wakeup.Pacer
	for {
		select {
		case <-w.closing:
			w.flush()
			return
		case <-w.dirty:
		}
		start := time.Now()
		w.save()
		if w.last == nil {
			delays.Reset()
		}
		select {
		case <-w.closing:
		case <-time.After(max(delays.Next(), pacer.Pause(restFactor, time.Since(start)))):
		}
	}
}

// save writes once. The dirty signal has been consumed before the snapshot is taken, so a
// concurrent change causes another write.
func (w *Writer) save() {
	c := w.snapshot()
	// A restarted director has not received all plans yet. If it replaced the file now and then stopped during an API
	// server outage, the next process would neither check nor repair the missing VIPs.
	if c.Partial {
		w.Changed()
		return
	}
	w.last = w.file.save(c)
	if w.last != nil {
		w.onError(w.last)
		w.Changed()
	}
}

func (w *Writer) flush() {
	select {
	case <-w.dirty:
		if c := w.snapshot(); !c.Partial {
			w.last = w.file.save(c)
		}
	default:
	}
}
