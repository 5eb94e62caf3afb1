package snapshot

import (
	"context"
	"fmt"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
)

// ForManager returns the Cluster that a manager's controllers share. VirtualServers and workloads
// go into a separate cache, which the manager starts and stops; all other kinds use the manager's
// cache. The Cluster is empty until a controller starts its Sources.
func ForManager(mgr manager.Manager) (*Cluster, error) {
	stream, err := newServerStream(mgr)
	if err != nil {
		return nil, err
	}
	own, err := cache.New(mgr.GetConfig(), cache.Options{
		HTTPClient:  mgr.GetHTTPClient(),
		Scheme:      mgr.GetScheme(),
		Mapper:      mgr.GetRESTMapper(),
		NewInformer: stream.newInformer,
		ByObject: map[client.Object]cache.ByObject{
			&v1alpha1.VirtualServer{}:    {Transform: ctrlmanager.Transform(slimVirtualServer)},
			&corev1.Pod{}:                {Transform: ctrlmanager.Transform(SlimPod)},
			&discoveryv1.EndpointSlice{}: {Transform: ctrlmanager.Transform(slimSlice)},
			&v1alpha1.RealServerNode{}:   {Transform: ctrlmanager.Transform(slimRealServerNode)},
		},
		DefaultTransform:             cache.TransformStripManagedFields(),
		DefaultUnsafeDisableDeepCopy: new(true),
		// A premature read must fail instead of starting a watch.
		ReaderFailOnMissingInformer: true,
	})
	if err != nil {
		return nil, fmt.Errorf("creating the cache of VirtualServers and workloads: %w", err)
	}
	if err := mgr.Add(own); err != nil {
		return nil, fmt.Errorf("adding the cache of VirtualServers and workloads: %w", err)
	}
	return New(&Workloads{reader: own, cache: own}), nil
}

type queue[request comparable] = workqueue.TypedRateLimitingInterface[request]

// VirtualServers returns a source of VirtualServer events.
func VirtualServers[request comparable](c *Cluster, h handler.TypedEventHandler[*v1alpha1.VirtualServer, request]) source.TypedSyncingSource[request] {
	return source.TypedKind(c.Workloads.cache, &v1alpha1.VirtualServer{}, h)
}

// Sources returns the sources that keep a Cluster from ForManager up to date. The controller that
// watches them starts reconciling once the initial lists are stored. They call onChange for each
// later event.
func Sources[request comparable](
	c *Cluster, mgr manager.Manager, onChange func(Affected, queue[request]),
) []source.TypedSource[request] {
	h := handler.TypedFuncs[client.Object, request]{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue[request]) {
			if affected := c.Set(ctx, e.Object); !e.IsInInitialList {
				onChange(affected, q)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue[request]) { onChange(c.Set(ctx, e.ObjectNew), q) },
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue[request]) { onChange(c.Delete(ctx, e.Object), q) },
	}
	from := func(informers cache.Cache, kind client.Object) source.TypedSource[request] {
		return source.TypedKind[client.Object, request](informers, kind, h)
	}
	// VirtualServers and RealServerNodes share an informer cache with the workloads.
	return []source.TypedSource[request]{
		from(c.Workloads.cache, &v1alpha1.VirtualServer{}),
		from(c.Workloads.cache, &v1alpha1.RealServerNode{}),
		from(mgr.GetCache(), &v1alpha1.DirectorPool{}),
		from(mgr.GetCache(), &v1alpha1.Director{}),
		from(mgr.GetCache(), &corev1.Node{}),
		from(mgr.GetCache(), &corev1.Namespace{}),
	}
}

// Watch starts watching one kind of workloads, and returns when it has synced or ctx is canceled. It
// calls onChange for each event after the initial list, so the caller must then plan all keys.
func (c *Cluster) Watch(ctx context.Context, kind Kinds, onChange func(Keys)) error {
	var h toolscache.ResourceEventHandler
	switch kind {
	case Pods:
		h = changeHandler(func(before, after *corev1.Pod) { onChange(c.podChanged(ctx, before, after)) })
	case EndpointSlices:
		h = changeHandler(func(before, after *discoveryv1.EndpointSlice) { onChange(c.sliceChanged(before, after)) })
	case AddressClaims:
		h = changeHandler(func(before, after *v1alpha1.AddressClaim) { onChange(c.claimChanged(before, after)) })
	default:
		h = changeHandler(func(before, after *v1alpha1.RealServerNode) { onChange(c.preparationsChanged(ctx, before, after)) })
	}
	return c.Workloads.watch(ctx, kind, h)
}

// changeHandler calls changed for each event after the initial list. Before is nil for a new
// object, and after is nil for a deleted one.
func changeHandler[T any](changed func(before, after *T)) toolscache.ResourceEventHandler {
	return toolscache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(object any, initial bool) {
			if after, ok := object.(*T); ok && !initial {
				changed(nil, after)
			}
		},
		UpdateFunc: func(oldObject, newObject any) {
			before, okBefore := oldObject.(*T)
			after, okAfter := newObject.(*T)
			if okBefore && okAfter {
				changed(before, after)
			}
		},
		DeleteFunc: func(object any) {
			if tombstone, ok := object.(toolscache.DeletedFinalStateUnknown); ok {
				object = tombstone.Obj
			}
			if before, ok := object.(*T); ok {
				changed(before, nil)
			}
		},
	}
}

// SpecChanged replaces predicate.GenerationChangedPredicate for objects with a field Spec. A generation can repeat with
// another spec, if etcd is restored or the object is recreated while a watch is interrupted.
func SpecChanged() predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return !sameSpec(e.ObjectOld, e.ObjectNew) }}
}

func sameSpec(a, b client.Object) bool {
	specOf := func(object client.Object) any {
		return reflect.ValueOf(object).Elem().FieldByName("Spec").Addr().Interface()
	}
	return a.GetUID() == b.GetUID() && a.GetGeneration() == b.GetGeneration() && reflect.DeepEqual(specOf(a), specOf(b))
}
