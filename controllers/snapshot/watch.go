package snapshot

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
)

// OfManager returns the Cluster that a manager's controllers share. It has VirtualServers
// and workloads in a cache of its own, which the manager starts and stops, and all else in
// the manager's. It is empty until a controller has started the Sources.
func OfManager(mgr manager.Manager) (*Cluster, error) {
	stream, err := newServerStream(mgr)
	if err != nil {
		return nil, err
	}
	shared := true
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
		DefaultUnsafeDisableDeepCopy: &shared,
		// Whoever reads too early gets an error, and does not start a watch.
		ReaderFailOnMissingInformer: true,
	})
	if err != nil {
		return nil, fmt.Errorf("making the cache of VirtualServers and workloads: %w", err)
	}
	if err := mgr.Add(own); err != nil {
		return nil, fmt.Errorf("adding the cache of VirtualServers and workloads: %w", err)
	}
	return New(&Workloads{reader: own, cache: own}), nil
}

// VirtualServer returns a VirtualServer as the cache has it, which events may have yet to
// tell of. It is shared with the cache.
func (c *Cluster) VirtualServer(ctx context.Context, name types.NamespacedName) (*v1alpha1.VirtualServer, error) {
	vs := &v1alpha1.VirtualServer{}
	if err := c.reader.Get(ctx, name, vs); err != nil {
		return nil, fmt.Errorf("reading VirtualServer %s: %w", name, err)
	}
	return vs, nil
}

// queue is that of a controller.
type queue[request comparable] = workqueue.TypedRateLimitingInterface[request]

// VirtualServers is a source of the events of VirtualServers.
func VirtualServers[request comparable](c *Cluster, to handler.TypedEventHandler[*v1alpha1.VirtualServer, request]) source.TypedSyncingSource[request] {
	return source.TypedKind(c.cache, &v1alpha1.VirtualServer{}, to)
}

// Sources keep a Cluster of OfManager from when a controller has started them. It starts
// its work when all there is has been read. From then on touched is told of each change.
func Sources[request comparable](
	c *Cluster, mgr manager.Manager, touched func(context.Context, Touched, queue[request]),
) []source.TypedSource[request] {
	return []source.TypedSource[request]{
		VirtualServers(c, following[*v1alpha1.VirtualServer](c, touched)),
		source.TypedKind(c.cache, &v1alpha1.RealServerNode{}, following[*v1alpha1.RealServerNode](c, touched)),
		source.TypedKind(mgr.GetCache(), &v1alpha1.DirectorPool{}, following[*v1alpha1.DirectorPool](c, touched)),
		source.TypedKind(mgr.GetCache(), &v1alpha1.Director{}, following[*v1alpha1.Director](c, touched)),
		source.TypedKind(mgr.GetCache(), &corev1.Node{}, following[*corev1.Node](c, touched)),
		source.TypedKind(mgr.GetCache(), &corev1.Namespace{}, following[*corev1.Namespace](c, touched)),
	}
}

// following takes up the events of a kind.
func following[T client.Object, request comparable](
	c *Cluster, touched func(context.Context, Touched, queue[request]),
) handler.TypedEventHandler[T, request] {
	return handler.TypedFuncs[T, request]{
		CreateFunc: func(ctx context.Context, e event.TypedCreateEvent[T], to queue[request]) {
			if change := c.Set(ctx, e.Object); !e.IsInInitialList {
				touched(ctx, change, to)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.TypedUpdateEvent[T], to queue[request]) {
			touched(ctx, c.Set(ctx, e.ObjectNew), to)
		},
		DeleteFunc: func(ctx context.Context, e event.TypedDeleteEvent[T], to queue[request]) {
			touched(ctx, c.Delete(ctx, e.Object), to)
		},
	}
}
