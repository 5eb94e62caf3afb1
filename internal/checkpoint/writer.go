package checkpoint

import (
	"sync"
	"time"
)

// Writer keeps a checkpoint file up to date with something that changes.
type Writer struct {
	file     saver
	snapshot func() Checkpoint
	every    time.Duration
	onError  func(error)

	dirty   chan struct{}
	closing chan struct{}
	closed  sync.WaitGroup
	once    sync.Once
	last    error
}

// longestPause is how long a Writer waits at most after it could not write: a full disk
// is not emptied by trying.
const longestPause = 30 * time.Second

// restAfter is how many times as long as a write took the Writer rests after it: with
// thousands of keys a write takes a while, and they change one after the other.
const restAfter = 9

// NewWriter returns a Writer that saves what snapshot returns to path after
// each call of Changed: at once, but not more often than every so long, so that
// a burst of changes costs one write, and never for more than a tenth of the time. snapshot is called on the Writer's
// goroutine. A write that failed is reported to onError and repeated after that
// time, which doubles up to half a minute as long as none succeeds. Close must be called.
func NewWriter(path string, every time.Duration, snapshot func() Checkpoint, onError func(error)) *Writer {
	w := &Writer{
		file: saver{path: path}, snapshot: snapshot, every: every, onError: onError,
		dirty: make(chan struct{}, 1), closing: make(chan struct{}),
	}
	w.closed.Go(w.run)
	return w
}

// Changed says that the file is out of date. It does not wait for the write.
func (w *Writer) Changed() {
	select {
	case w.dirty <- struct{}{}:
	default:
	}
}

// Close writes what has not been written and ends the Writer. It returns the
// error of the last write.
func (w *Writer) Close() error {
	w.once.Do(func() { close(w.closing) })
	w.closed.Wait()
	return w.last
}

func (w *Writer) run() {
	every := w.every
	for {
		select {
		case <-w.closing:
			w.flush()
			return
		case <-w.dirty:
		}
		began := time.Now()
		w.save()
		if w.last == nil {
			every = w.every
		}
		pause := time.NewTimer(max(every, restAfter*time.Since(began)))
		every = min(2*every, max(w.every, longestPause))
		select {
		case <-w.closing:
		case <-pause.C:
		}
		pause.Stop()
	}
}

// save writes once. The mark of a change is gone before the snapshot is taken,
// so that a change while it is taken leads to another write.
func (w *Writer) save() {
	w.last = w.file.save(w.snapshot())
	if w.last != nil {
		w.onError(w.last)
		w.Changed()
	}
}

// flush writes what is still to be written.
func (w *Writer) flush() {
	select {
	case <-w.dirty:
		w.last = w.file.save(w.snapshot())
	default:
	}
}
