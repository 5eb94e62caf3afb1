package paging

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// An informer resumes its watch from the last resourceVersion that it has seen. After a restore of etcd, that
// version belongs to a lost history, and the API server accepts it without sending the changes below it. So the
// informer lists again if the API server is behind. Because etcd can catch up, it also does so after a long outage.

const (
	// minRetry and maxRetry bound the backoff while the API server is unavailable. Jitter adds up to the same again.
	// The informer's own backoff would grow to a minute.
	minRetry, maxRetry = 500 * time.Millisecond, 8 * time.Second
	// restoreOutage is the shortest outage that can hide a restore, which stops all API servers and etcd.
	restoreOutage = 10 * time.Second
)

var (
	errNoResponse      = errors.New("the request timed out, or its connection was closed")
	errPossibleRestore = apierrors.NewResourceExpired("etcd may have been restored")
)

// resumer is the source of an informer, which makes one call at a time.
type resumer struct {
	source toolscache.ListerWatcherWithContext
	// started means that the informer has read from the API server before.
	started bool
	// listed means that the last call was a successful list.
	listed bool
	// check belongs to the last call, and is nil unless that has resumed a watch.
	check *versionCheck
}

// versionCheck compares the API server's resourceVersion with that of an open watch.
type versionCheck struct {
	cancel context.CancelFunc
	behind atomic.Bool
}

// ListWithContext implements toolscache.ListerWithContext.
func (r *resumer) ListWithContext(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
	r.endCheck()
	if r.started && options.Continue == "" {
		r.awaitVersion(ctx)
	}
	list, err := r.source.ListWithContext(ctx, options)
	r.listed = err == nil
	r.started = r.started || r.listed
	return list, err
}

func (r *resumer) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	behind := r.endCheck()
	followsList := r.listed
	r.listed = false
	if options.SendInitialEvents != nil {
		return r.streamList(ctx, options)
	}
	if behind {
		return nil, apierrors.NewResourceExpired("etcd has been restored")
	}
	stream, err := r.resume(ctx, options)
	if err == nil && !followsList {
		r.startCheck(ctx, stream, options.ResourceVersion)
	}
	return stream, err
}

// resume retries a watch until it opens, or the informer must list again.
func (r *resumer) resume(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	retries := newRetrier()
	failures, outageStart := 0, time.Now()
	for {
		observed, requests := observeSilence(ctx)
		stream, err := r.open(observed, options)
		if requests.sawOutage() {
			if err == nil {
				stream.Stop()
			}
			return nil, errPossibleRestore
		}
		if err == nil || isUnknownVersion(err) || !retries.wait(ctx, err) {
			return stream, err
		}
		failures++
		if apierrors.IsTooManyRequests(err) { // The API server runs, and a list would add to its load.
			failures, outageStart = 0, time.Now()
		}
		if isOutage(failures, outageStart) {
			return nil, errPossibleRestore
		}
	}
}

// isOutage ignores a single failure, because a request can time out on one dead API server of several.
func isOutage(failures int, start time.Time) bool {
	return failures > 1 && time.Since(start) >= restoreOutage
}

func isUnknownVersion(err error) bool {
	tooLarge := apierrors.HasStatusCause(err, metav1.CauseTypeResourceVersionTooLarge)
	return tooLarge || apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
}

// streamList returns the API server's refusals, after which the informer falls back to an ordinary list.
func (r *resumer) streamList(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	options.ResourceVersion = "" // The API server would wait for a lost version.
	retries := newRetrier()
	for {
		stream, err := r.open(ctx, options)
		if err == nil {
			r.started = true
			return stream, nil
		}
		var status apierrors.APIStatus
		refused := errors.As(err, &status) && !apierrors.IsTooManyRequests(err)
		if refused || !r.started || !retries.wait(ctx, err) {
			return nil, err
		}
	}
}

// open requests a watch. client-go reports a timeout or a closed connection as an empty watch, without an error.
func (r *resumer) open(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	stream, err := r.source.WatchWithContext(ctx, options)
	if reflect.TypeOf(stream) == reflect.TypeOf(watch.NewEmptyWatch()) {
		return nil, errNoResponse
	}
	return stream, err
}

// startCheck stops the stream if the API server is behind version. It does not wait, because lists may be throttled.
func (r *resumer) startCheck(ctx context.Context, stream watch.Interface, version string) {
	ctx, cancel := context.WithCancel(ctx)
	check := &versionCheck{cancel: cancel}
	r.check = check
	go func() {
		defer cancel()
		if order, err := resourceversion.CompareResourceVersion(r.awaitVersion(ctx), version); err == nil && order < 0 {
			check.behind.Store(true)
			stream.Stop()
		}
	}()
}

// endCheck cancels the check of the last watch, and reports whether it has found the API server behind.
func (r *resumer) endCheck() (behind bool) {
	check := r.check
	if check == nil {
		return false
	}
	r.check = nil
	check.cancel()
	return check.behind.Load()
}

// awaitVersion returns the API server's current resourceVersion, or "" if ctx ends first.
func (r *resumer) awaitVersion(ctx context.Context) string {
	retries := newRetrier()
	for {
		list, err := r.source.ListWithContext(ctx, metav1.ListOptions{Limit: 1})
		if err == nil {
			version, _ := meta.NewAccessor().ResourceVersion(list) // Every list has one.
			return version
		}
		if !retries.wait(ctx, err) {
			return ""
		}
	}
}

// retrier spaces the attempts of one request, and logs its first failure.
type retrier struct {
	delays *backoff.Backoff
	logged bool
}

func newRetrier() *retrier { return &retrier{delays: backoff.New(minRetry, maxRetry)} }

// wait returns false if ctx ends before the next attempt is due.
func (r *retrier) wait(ctx context.Context, failure error) bool {
	if !r.logged && ctx.Err() == nil {
		r.logged = true
		log.FromContext(ctx).Info("Waiting for the API server to continue a watch", "error", failure)
	}
	return wakeup.Sleep(ctx, wait.Jitter(r.delays.Next(), 1))
}
