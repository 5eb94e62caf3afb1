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

	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// watcher follows the Lease in sessions. Each session is a GET and a watch from that version.
type watcher struct {
	leases Leases
	name   string
	// duration returns the pool's setting, and minDuration the result of Lease.minDuration.
	duration, minDuration func() time.Duration
	now                   func() time.Time
	jitter                func() float64
	// reread ends the current session.
	reread  wakeup.Signal
	post    func(context.Context, message)
	onError func(context.Context, error)
	// reads are the GETs in flight.
	reads sync.WaitGroup
}

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = time.Second
	// stableSession is how long a session must last to reset the backoff.
	stableSession = time.Second
)

func (w *watcher) run(ctx context.Context) {
	defer w.reads.Wait()
	retries := backoff.New(minBackoff, maxBackoff)
	for ctx.Err() == nil {
		started := w.now()
		requested := w.session(ctx)
		if w.now().Sub(started) >= stableSession {
			retries.Reset()
		}
		if pause := w.pause(retries.Next(), requested); pause > 0 {
			wakeup.Sleep(ctx, pause)
		}
	}
}

// pause limits a backoff to the renewal interval, and adds jitter. The first requested reread is immediate.
func (w *watcher) pause(delay time.Duration, requested bool) time.Duration {
	if requested && delay == minBackoff {
		return 0
	}
	delay = min(delay, w.minDuration()/3)
	return max(minBackoff, delay/2+time.Duration(w.jitter()*float64(delay/2)))
}

// session reads the Lease and watches it. It reports whether a reread ended the watch.
func (w *watcher) session(ctx context.Context) (requested bool) {
	select {
	case <-w.reread: // The GET below satisfies it.
	default:
	}
	version, ok := w.get(ctx)
	if !ok {
		return false
	}
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The timeout covers establishing the watch, not the stream.
	deadline := time.AfterFunc(w.minDuration()/3, cancel)
	stream, err := w.leases.Watch(watchCtx, metav1.ListOptions{
		FieldSelector:   fields.OneTermEqualSelector(metav1.ObjectNameField, w.name).String(),
		ResourceVersion: version,
	})
	late := !deadline.Stop()
	if err == nil {
		defer stream.Stop()
	}
	if late {
		err = context.DeadlineExceeded
	}
	if err != nil {
		w.reportError(ctx, "watching", err)
		return false
	}
	return w.follow(ctx, stream)
}

func (w *watcher) reportError(ctx context.Context, action string, err error) {
	w.onError(ctx, fmt.Errorf("%s Lease %s: %w", action, w.name, err))
}

// get reads the Lease and returns the version to watch from, which is empty for a missing Lease.
//
// A read counts as failed after a third of minDuration, so that an outage is noticed before the
// Lease expires. If the pool's duration is longer, the request stays open for a third of that and a
// late response is still used: raising the duration must help against a slow API server.
func (w *watcher) get(ctx context.Context) (version string, ok bool) {
	type result struct {
		version string
		err     error
	}
	sent := w.now()
	minDuration := w.minDuration()
	duration := w.duration()
	done := make(chan result, 1)
	w.reads.Go(func() {
		version, err := w.read(ctx, sent, duration/3)
		done <- result{version, err}
	})
	var overdue <-chan time.Time
	if minDuration < duration {
		overdue = time.After(minDuration / 3)
	}
	r := result{err: context.DeadlineExceeded}
	select {
	case r = <-done:
	case <-overdue:
	}
	if r.err != nil {
		w.reportError(ctx, "reading", r.err)
		w.post(ctx, func(t *tracker, now time.Time) { t.onFailure(now, sent) })
	}
	return r.version, r.err == nil
}

// read sends one GET and posts its result.
func (w *watcher) read(ctx context.Context, sent time.Time, timeout time.Duration) (version string, err error) {
	callCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	object, err := w.leases.Get(callCtx, w.name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		w.post(ctx, func(t *tracker, now time.Time) { t.onRead(now, sent, nil) })
		return "", nil
	case err != nil:
		return "", err
	}
	w.post(ctx, func(t *tracker, now time.Time) { t.onRead(now, sent, object) })
	return object.ResourceVersion, nil
}

// follow posts events until the stream ends or has been idle for half a duration. A holder renews
// every third, so either it or this director has lost the API server. The next GET shows which,
// before the Lease expires.
func (w *watcher) follow(ctx context.Context, stream watch.Interface) (requested bool) {
	idle := time.NewTimer(w.minDuration() / 2)
	defer idle.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-w.reread:
			return true
		case <-idle.C:
			return false
		case event, open := <-stream.ResultChan():
			object, isLease := event.Object.(*coordinationv1.Lease)
			if open && event.Type == watch.Error {
				w.reportWatchError(ctx, apierrors.FromObject(event.Object))
			}
			if !open || !isLease || event.Type == watch.Error {
				return false
			}
			if event.Type == watch.Bookmark {
				continue
			}
			deleted := event.Type == watch.Deleted
			w.post(ctx, func(t *tracker, now time.Time) { t.onEvent(now, object, deleted) })
			idle.Reset(w.minDuration() / 2)
		}
	}
}

// reportWatchError reports why the API server ended a watch, unless the version merely expired.
func (w *watcher) reportWatchError(ctx context.Context, err error) {
	if !apierrors.IsGone(err) && !apierrors.IsResourceExpired(err) {
		w.reportError(ctx, "watching", err)
	}
}
