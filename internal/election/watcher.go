package election

import (
	"context"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/watch"
)

// message is something that happened, to be told to the belief.
type message func(b *belief, now time.Time)

// watcher reads the Lease and follows it. Each session is a GET and then a
// watch from there; when one ends the next one begins.
type watcher struct {
	leases   Leases
	name     string
	duration func() time.Duration
	// pace is the duration by which the holder renews.
	pace   func() time.Duration
	now    func() time.Time
	jitter func() float64
	// again ends the session, so that the Lease is read anew. It has room for
	// one.
	again chan struct{}
	// out takes what is found.
	out chan<- message
	// report takes what fails, with the context of run or one made from it.
	report func(context.Context, error)
	// reads are the GETs in flight.
	reads sync.WaitGroup
}

const (
	shortestPause = 100 * time.Millisecond
	longestPause  = time.Second
	// settled is how long a session lasts that ends a row of short ones.
	settled = time.Second
)

// run follows the Lease until ctx is done.
func (w *watcher) run(ctx context.Context) {
	defer w.reads.Wait()
	short := 0
	for ctx.Err() == nil {
		started := w.now()
		asked := w.session(ctx)
		if w.now().Sub(started) >= settled {
			short = 0
		}
		if pause := w.pause(short, asked); pause > 0 {
			timer := time.NewTimer(pause)
			select {
			case <-ctx.Done():
			case <-timer.C:
			}
			timer.Stop()
		}
		short++
	}
}

// pause returns how long to wait after so many short sessions in a row: not at
// all for the first one that was ended on request, else from 100 ms up to a
// second or a third of the pace, half of it at random.
func (w *watcher) pause(short int, asked bool) time.Duration {
	if asked && short == 0 {
		return 0
	}
	longest := max(min(longestPause, w.pace()/3), shortestPause)
	pause := min(shortestPause<<min(short, 10), longest)
	return max(shortestPause, pause/2+time.Duration(w.jitter()*float64(pause/2)))
}

// session reads the Lease and watches it until the watch ends. It returns true
// if it was asked to end.
func (w *watcher) session(ctx context.Context) (asked bool) {
	select {
	case <-w.again: // It is about to be read anyway.
	default:
	}
	version, ok := w.get(ctx)
	if !ok {
		return false
	}
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The deadline is for the answer; the stream that follows has none.
	deadline := time.AfterFunc(w.pace()/3, cancel)
	stream, err := w.leases.Watch(watchCtx, metav1.ListOptions{
		FieldSelector:   fields.OneTermEqualSelector(metav1.ObjectNameField, w.name).String(),
		ResourceVersion: version,
	})
	late := !deadline.Stop()
	if err == nil {
		defer stream.Stop()
	}
	switch {
	case late:
		w.failed(ctx, "watching", context.DeadlineExceeded)
		return false
	case err != nil:
		w.failed(ctx, "watching", err)
		return false
	}
	return w.follow(ctx, stream)
}

// failed reports what failed.
func (w *watcher) failed(ctx context.Context, doing string, err error) {
	w.report(ctx, fmt.Errorf("%s Lease %s: %w", doing, w.name, err))
}

// get reads the Lease and returns the version to watch from. A Lease that does
// not exist has none: the watch then begins with what exists by then.
//
// A read counts as failed after a third of the pace, so that an outage is noticed
// before the Lease expires. If the pool's duration is longer, the request stays open for a
// third of that and a late answer is still used: raising the duration must help against
// a slow API server.
func (w *watcher) get(ctx context.Context) (version string, ok bool) {
	type result struct {
		version string
		err     error
	}
	sent, pace, duration := w.now(), w.pace(), w.duration()
	done := make(chan result, 1)
	w.reads.Go(func() {
		version, err := w.read(ctx, sent, duration/3)
		done <- result{version, err}
	})
	var overdue <-chan time.Time
	if pace < duration {
		overdue = time.After(pace / 3)
	}
	r := result{err: context.DeadlineExceeded}
	select {
	case r = <-done:
	case <-overdue:
	}
	if r.err != nil {
		w.failed(ctx, "reading", r.err)
		w.tell(ctx, func(b *belief, now time.Time) { b.failed(now, sent) })
	}
	return r.version, r.err == nil
}

// read sends one GET and passes its answer on to the election.
func (w *watcher) read(ctx context.Context, sent time.Time, timeout time.Duration) (version string, err error) {
	callCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	object, err := w.leases.Get(callCtx, w.name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		w.tell(ctx, func(b *belief, now time.Time) { b.read(now, sent, nil) })
		return "", nil
	case err != nil:
		return "", err
	}
	w.tell(ctx, func(b *belief, now time.Time) { b.read(now, sent, object) })
	return object.ResourceVersion, nil
}

// follow reports events until the stream ends, or has been silent for half a
// duration: a holder renews every third. If there is one, either it or this
// director cannot reach the API server, and a GET tells which before the Lease
// expires.
func (w *watcher) follow(ctx context.Context, stream watch.Interface) (asked bool) {
	silence := time.NewTimer(w.pace() / 2)
	defer silence.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-w.again:
			return true
		case <-silence.C:
			return false
		case event, open := <-stream.ResultChan():
			object, isLease := event.Object.(*coordinationv1.Lease)
			if open && event.Type == watch.Error {
				w.interrupted(ctx, apierrors.FromObject(event.Object))
			}
			if !open || !isLease || event.Type == watch.Error {
				return false
			}
			if event.Type == watch.Bookmark {
				continue
			}
			deleted := event.Type == watch.Deleted
			w.tell(ctx, func(b *belief, now time.Time) { b.event(now, object, deleted) })
			silence.Reset(w.pace() / 2)
		}
	}
}

// interrupted reports why the API server ended a watch, unless it only wants the Lease
// to be read anew.
func (w *watcher) interrupted(ctx context.Context, err error) {
	if !apierrors.IsGone(err) && !apierrors.IsResourceExpired(err) {
		w.failed(ctx, "watching", err)
	}
}

func (w *watcher) tell(ctx context.Context, m message) {
	select {
	case <-ctx.Done():
	case w.out <- m:
	}
}
