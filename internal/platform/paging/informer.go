package paging

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
)

// Size is the number of objects in one request.
type Size int64

// NewInformer implements cache.Options.NewInformer. An informer that does not stream its list, as on Kubernetes
// 1.33, would decode all objects before it transforms the first. This one transforms each page before it requests
// the next. The transform must be idempotent. It also lists again after a restore of etcd.
func (s Size) NewInformer(
	from toolscache.ListerWatcher, kind runtime.Object, resync time.Duration, indexers toolscache.Indexers,
) toolscache.SharedIndexInformer {
	source := &resumer{source: toolscache.ToListerWatcherWithContext(from)}
	i := &informer{source: source, pageSize: int64(s)}
	paged := &toolscache.ListWatch{ListWithContextFunc: i.list, WatchFuncWithContext: source.watch}
	i.SharedIndexInformer = toolscache.NewSharedIndexInformer(paged, kind, resync, indexers)
	return i
}

type informer struct {
	toolscache.SharedIndexInformer

	source   toolscache.ListerWithContext
	pageSize int64
	// transform may be nil.
	transform toolscache.TransformFunc
}

// SetTransform implements toolscache.SharedInformer.
func (i *informer) SetTransform(transform toolscache.TransformFunc) error {
	i.transform = transform
	return i.SharedIndexInformer.SetTransform(i.trim)
}

// trim transforms an object. If the result equals the cached object, it returns that one. The list that
// follows a restart of the API server then adds no second copy of the cache.
func (i *informer) trim(object any) (any, error) {
	cached, _, _ := i.GetStore().Get(object) // An object without a key is not cached.
	if i.transform == nil || cached == object {
		return object, nil
	}
	trimmed, err := i.transform(object)
	if err == nil && reflect.DeepEqual(cached, trimmed) {
		return cached, nil
	}
	return trimmed, err
}

func (i *informer) list(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
	// With a resourceVersion, the API server may ignore the limit.
	options.ResourceVersion = ""
	options.ResourceVersionMatch = ""
	options.Limit = i.pageSize
	all := &internalversion.List{}
	add := func(item runtime.Object) error {
		trimmed, err := i.trim(item)
		if err == nil {
			all.Items = append(all.Items, trimmed.(runtime.Object))
		}
		return err
	}
	for {
		page, err := i.source.ListWithContext(ctx, options)
		if err != nil {
			return nil, err
		}
		position, err := meta.ListAccessor(page)
		if err == nil {
			err = meta.EachListItemWithAlloc(page, add)
		}
		if err != nil {
			return nil, fmt.Errorf("reading a %T: %w", page, err)
		}
		all.ResourceVersion = position.GetResourceVersion()
		options.Continue = position.GetContinue()
		if options.Continue == "" {
			return all, nil
		}
	}
}
