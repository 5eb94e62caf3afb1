package paging

import (
	"context"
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
// version belongs to a lost history, and the API server accepts it without sending the changes below it. A restore
// stops all API servers, so a watch is resumed only if the API server was available at once, and is not behind.

// The bounds of the backoff while the API server is unavailable. Jitter adds up to the same again. The informer's
// own backoff would grow to a minute.
const minRetry, maxRetry = 500 * time.Millisecond, 8 * time.Second

// resumer is the source of an informer, which makes one call at a time.
type resumer struct {
	source toolscache.ListerWatcherWithContext
	// started means that the informer has read from the API server before.
	started bool
	// listed means that the last call was a successful list, and interrupted that a request has failed since one.
	listed, interrupted bool
}

// ListWithContext implements toolscache.ListerWithContext.
func (r *resumer) ListWithContext(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
	if r.started && options.Continue == "" {
		r.awaitServer(ctx)
	}
	list, err := r.source.ListWithContext(ctx, options)
	r.listed = err == nil
	r.recordList(err)
	return list, err
}

func (r *resumer) recordList(err error) {
	if err == nil {
		r.started = true
		r.interrupted = false
	}
}

func (r *resumer) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	followsList := r.listed
	r.listed = false
	if options.SendInitialEvents != nil {
		return r.streamList(ctx, options)
	}
	if !followsList {
		order, err := resourceversion.CompareResourceVersion(r.awaitServer(ctx), options.ResourceVersion)
		behind := err == nil && order < 0
		if behind || r.interrupted {
			return nil, apierrors.NewResourceExpired("etcd may have been restored")
		}
	}
	stream, err := r.source.WatchWithContext(ctx, options)
	r.recordFailure(err)
	return stream, err
}

func (r *resumer) streamList(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	if r.started {
		r.awaitServer(ctx)
	}
	options.ResourceVersion = "" // The API server would wait for a lost version.
	stream, err := r.source.WatchWithContext(ctx, options)
	r.recordList(err)
	return stream, err
}

// recordFailure ignores throttling, because further lists would add to the overload.
func (r *resumer) recordFailure(err error) {
	if err != nil && !apierrors.IsTooManyRequests(err) {
		r.interrupted = true
	}
}

// awaitServer returns the API server's current resourceVersion, or "" if ctx ends first.
func (r *resumer) awaitServer(ctx context.Context) string {
	retries := backoff.New(minRetry, maxRetry)
	for first := true; ; first = false {
		list, err := r.source.ListWithContext(ctx, metav1.ListOptions{Limit: 1})
		if err == nil {
			version, _ := meta.NewAccessor().ResourceVersion(list) // Every list has one.
			return version
		}
		r.recordFailure(err)
		if first && ctx.Err() == nil {
			log.FromContext(ctx).Info("Waiting for the API server to continue a watch", "error", err)
		}
		if !wakeup.Sleep(ctx, wait.Jitter(retries.Next(), 1)) {
			return ""
		}
	}
}
