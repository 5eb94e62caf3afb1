package snapshottest

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Reader reads objects from memory without copying them, like a cache. It is much faster than
// Client.
type Reader struct {
	// fields holds the field indexes opts each kind.
	fields  map[reflect.Type]map[string]client.IndexerFunc
	objects map[reflect.Type]map[types.NamespacedName]client.Object
}

// NewReader returns a Reader of the objects. See Client for indexes.
func NewReader(indexes func(index func(client.Object, map[string]client.IndexerFunc)), objects ...client.Object) *Reader {
	r := &Reader{fields: map[reflect.Type]map[string]client.IndexerFunc{}, objects: map[reflect.Type]map[types.NamespacedName]client.Object{}}
	indexes(func(object client.Object, by map[string]client.IndexerFunc) { r.fields[reflect.TypeOf(object)] = by })
	for _, object := range objects {
		r.Set(object)
	}
	return r
}

// Set adds or replaces an object.
func (r *Reader) Set(object client.Object) {
	kind := reflect.TypeOf(object)
	if r.objects[kind] == nil {
		r.objects[kind] = map[types.NamespacedName]client.Object{}
	}
	r.objects[kind][client.ObjectKeyFromObject(object)] = object
}

// Delete removes an object.
func (r *Reader) Delete(object client.Object) {
	delete(r.objects[reflect.TypeOf(object)], client.ObjectKeyFromObject(object))
}

// Get implements client.Reader.
func (r *Reader) Get(_ context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	object, found := r.objects[reflect.TypeOf(into)][key]
	if !found {
		return apierrors.NewNotFound(schema.GroupResource{Resource: fmt.Sprintf("%T", into)}, key.String())
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(object).Elem())
	return nil
}

// List implements client.Reader.
func (r *Reader) List(_ context.Context, into client.ObjectList, options ...client.ListOption) error {
	var opts client.ListOptions
	opts.ApplyOptions(options)
	items, err := meta.GetItemsPtr(into)
	if err != nil {
		return fmt.Errorf("listing: %w", err)
	}
	kind := reflect.PointerTo(reflect.TypeOf(items).Elem().Elem())
	var found []runtime.Object
	for _, object := range r.objects[kind] {
		if r.matches(kind, object, &opts) {
			found = append(found, object)
		}
	}
	return meta.SetList(into, found)
}

func (r *Reader) matches(kind reflect.Type, object client.Object, opts *client.ListOptions) bool {
	if opts.Namespace != "" && object.GetNamespace() != opts.Namespace ||
		opts.LabelSelector != nil && !opts.LabelSelector.Matches(labels.Set(object.GetLabels())) {
		return false
	}
	if opts.FieldSelector == nil {
		return true
	}
	for _, by := range opts.FieldSelector.Requirements() {
		index, ok := r.fields[kind][by.Field]
		if !ok {
			panic(fmt.Sprintf("%s is not indexed by %s, but by %v", kind, by.Field, slices.Collect(maps.Keys(r.fields[kind]))))
		}
		if !slices.Contains(index(object), by.Value) {
			return false
		}
	}
	return true
}
