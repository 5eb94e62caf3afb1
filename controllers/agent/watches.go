package agent

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// batchDelay postpones each request, so that a burst of events costs one reconcile.
	batchDelay = 50 * time.Millisecond
	// unrelatedDelay replaces batchDelay for a VirtualServer that selects no pods and shares no VIP with this
	// node's plans. Its events cannot be dropped: the handler knows only the VIPs of the previous reconcile, and
	// a running reconcile may be about to use that VIP, with the VirtualServer as it was before the event.
	unrelatedDelay = 10 * time.Second
	// minBackoff and maxBackoff bound the delay after a failed reconcile.
	minBackoff, maxBackoff = 100 * time.Millisecond, 10 * time.Second
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager adds the controller and its watches to mgr.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	request := reconcile.Request{Name: c.Node}
	enqueue := func(q queue) { q.AddAfter(request, batchDelay) }
	all := c.eventHandler(request)
	c.cluster.watched = true
	running, err := builder.ControllerManagedBy(mgr).
		Named("realserver").
		WithOptions(controller.Options{
			MaxConcurrentReconciles: 1,
			RateLimiter:             workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](minBackoff, maxBackoff),
		}).
		Watches(&corev1.Pod{}, all, builder.WithPredicates(changed(func(pod *corev1.Pod) any { return versionless(pod.DeepCopy()) }))).
		Watches(&v1alpha1.VirtualServer{}, all, builder.WithPredicates(changed(admissionInputs))).
		Watches(&v1alpha1.DirectorPool{}, all, builder.WithPredicates(
			predicate.Or(snapshot.SpecChanged(), predicate.AnnotationChangedPredicate{}))).
		Watches(&corev1.Namespace{}, all, builder.WithPredicates(predicate.LabelChangedPredicate{})).
		Watches(&corev1.Node{}, all, builder.WithPredicates(changed(func(node *corev1.Node) any { return versionless(node.DeepCopy()) }))).
		Watches(&v1alpha1.Director{}, all, builder.WithPredicates(changed(directorInputs))).
		// Another writer can change the RealServerNode, so each update causes a reconcile that checks the status. Plans
		// depend only on its addresses and networks, so only the second watch invalidates the cached inputs.
		Watches(&v1alpha1.RealServerNode{}, handler.Funcs{UpdateFunc: func(_ context.Context, _ event.UpdateEvent, q queue) { enqueue(q) }}).
		Watches(&v1alpha1.RealServerNode{}, all, builder.WithPredicates(changed(func(node *v1alpha1.RealServerNode) any {
			return []any{node.Status.Addresses, node.Status.UnnumberedNetworks}
		}))).
		WatchesRawSource(signalSource(c.Changed, enqueue)).
		Build(c)
	if err != nil {
		return fmt.Errorf("creating the controller: %w", err)
	}
	// Most clusters have many EndpointSlices and no VirtualServer that uses one. A cluster that
	// assigns no addresses to Services may lack the AddressClaim CRD.
	c.watches = deferredWatches{
		{func(vs v1alpha1.VirtualServer) bool { return vs.Spec.ServiceName != "" || hasEgress(vs) }, func() error {
			return running.Watch(source.Kind[client.Object](mgr.GetCache(), &discoveryv1.EndpointSlice{}, all,
				changed(c.Forwarder.former.remote.relevantPart)))
		}},
		{generatedForService, func() error {
			return running.Watch(source.Kind[client.Object](mgr.GetCache(), &v1alpha1.AddressClaim{}, all, snapshot.SpecChanged()))
		}},
	}
	return nil
}

func (c *Controller) eventHandler(request reconcile.Request) handler.Funcs {
	enqueue := func(q queue, versions ...client.Object) {
		for _, object := range versions {
			c.cluster.changed(object)
			q.AddAfter(request, c.vipsInUse.delayFor(object)) // The queue keeps the shorter delay.
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueue(q, e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { enqueue(q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(q, e.Object) },
	}
}

// vipSet holds the VIPs of all VirtualServers that the node's plans depend on. It is safe for
// concurrent use.
type vipSet struct {
	keys atomic.Pointer[sets.Set[netstate.Key]]
}

func (v *vipSet) update(snapshots []plan.Snapshot) {
	keys := sets.New[netstate.Key]()
	for _, s := range snapshots {
		for i := range s.VirtualServers {
			keys.Insert(plan.Keys(&s.VirtualServers[i])...)
		}
	}
	v.keys.Store(&keys)
}

// delayFor returns how long the reconcile for a changed object may wait. That reconcile reads all
// VirtualServers, so hundreds of new ones for external hosts would keep every agent busy.
func (v *vipSet) delayFor(object client.Object) time.Duration {
	vs, ok := object.(*v1alpha1.VirtualServer)
	if keys := v.keys.Load(); !ok || keys == nil || needsAgents(vs) || keys.HasAny(plan.Keys(vs)...) {
		return batchDelay
	}
	return unrelatedDelay
}

func needsAgents(vs *v1alpha1.VirtualServer) bool {
	return vs.Spec.PodSelector != nil || vs.Spec.ServiceName != "" || vs.Spec.NodeSelector != nil
}

// signalSource calls enqueue for each value that it receives from signal.
func signalSource(signal <-chan struct{}, enqueue func(queue)) source.Func {
	return func(ctx context.Context, q queue) error {
		go func() {
			for {
				select {
				case <-ctx.Done():
					return
				case <-signal:
					enqueue(q)
				}
			}
		}()
		return nil
	}
}

// changed admits the updates that change the given part of an object.
func changed[T client.Object](part func(T) any) predicate.Predicate {
	return predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		before, ok := e.ObjectOld.(T)
		after, okAfter := e.ObjectNew.(T)
		return !ok || !okAfter || !equality.Semantic.DeepEqual(part(before), part(after))
	}}
}

// versionless clears the metadata that changes even when only uncached fields do.
func versionless(object client.Object) client.Object {
	object.SetResourceVersion("")
	object.SetGeneration(0)
	return object
}

// deferredWatches are watches that start with the first VirtualServer that needs them.
type deferredWatches []struct {
	neededBy func(v1alpha1.VirtualServer) bool
	start    func() error
}

// startNeeded starts the watches that are needed now, and removes them from w.
func (w *deferredWatches) startNeeded(ctx context.Context, cache client.Reader) error {
	if len(*w) == 0 {
		return nil
	}
	var servers v1alpha1.VirtualServerList
	if err := list(ctx, cache, &servers); err != nil {
		return fmt.Errorf("listing VirtualServers: %w", err)
	}
	for i, watch := range slices.Backward(*w) {
		if slices.ContainsFunc(servers.Items, watch.neededBy) {
			if err := watch.start(); err != nil {
				return fmt.Errorf("starting a watch: %w", err)
			}
			*w = slices.Delete(*w, i, i+1)
		}
	}
	return nil
}
