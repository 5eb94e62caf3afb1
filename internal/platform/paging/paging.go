// Package paging lists API objects one page at a time, so that no program holds a whole untrimmed list.
// Caches use NewInformer, and uncached reads use List or Each.
package paging

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// DefaultSize keeps a page of typical pods at a few MiB.
const DefaultSize Size = 250

// Each calls visit for each object of an empty list's kind, until it fails. The reader must not be a cache.
func Each[T runtime.Object](
	ctx context.Context, reader client.Reader, kind client.ObjectList, visit func(T) error, options ...client.ListOption,
) error {
	pages := pager.New(func(ctx context.Context, position metav1.ListOptions) (runtime.Object, error) {
		// A decoder would reuse the memory of the previous page, to which visit may still refer.
		page := kind.DeepCopyObject().(client.ObjectList)
		return page, reader.List(ctx, page, append(slices.Clip(options), client.Limit(DefaultSize), client.Continue(position.Continue))...)
	})
	// Without a buffer, the pager holds two pages: the one being visited, and the next.
	pages.PageBufferSize = 0
	return pages.EachListItemWithAlloc(ctx, metav1.ListOptions{}, func(item runtime.Object) error { return visit(item.(T)) })
}

// List fills an empty list with the result of trim for each object. The reader must not be a cache.
func List[T runtime.Object](
	ctx context.Context, reader client.Reader, into client.ObjectList, trim func(T) T, options ...client.ListOption,
) error {
	var items []runtime.Object
	err := Each(ctx, reader, into, func(item T) error {
		items = append(items, trim(item))
		return nil
	}, options...)
	if err != nil {
		return err
	}
	return meta.SetList(into, items)
}
