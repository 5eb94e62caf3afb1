package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// SetupWithManager starts the controller with the manager.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	c.Client = client.WithFieldOwner(c.Client, fieldManager)
	c.begin()
	for name, index := range indexes {
		if err := mgr.GetFieldIndexer().IndexField(context.Background(), &v1alpha1.VirtualServer{}, name, index); err != nil {
			return fmt.Errorf("indexing VirtualServers: %w", err)
		}
	}
	if err := mgr.GetFieldIndexer().IndexField(context.Background(), &discoveryv1.EndpointSlice{}, serviceIndex, indexEndpoints); err != nil {
		return fmt.Errorf("indexing EndpointSlices: %w", err)
	}
	err := builder.ControllerManagedBy(mgr).
		Named("service").
		// One at a time: two Services that want an address at once would choose the same.
		WithOptions(controller.Options{MaxConcurrentReconciles: 1}).
		For(&corev1.Service{}).
		Watches(&v1alpha1.VirtualServer{}, onEvents(c.serverChanged)).
		Watches(&v1alpha1.AddressClaim{}, onEvents(c.claimChanged)).
		Watches(&v1alpha1.DirectorPool{}, onEvents(func(_, _ *v1alpha1.DirectorPool) []types.NamespacedName {
			return append(c.waitingOnes(), c.ledger.holders()...) // Their addresses may be in no range any more.
		}), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&discoveryv1.EndpointSlice{}, onEvents(endpointsChanged)).
		Watches(&corev1.ConfigMap{}, onEvents(func(_, _ *corev1.ConfigMap) []types.NamespacedName {
			return append(c.waitingOnes(), c.ledger.holders()...) // Cilium works in another way.
		})).
		Watches(&corev1.Node{}, onEvents(readdress[*corev1.Node](c.Cluster))).
		Watches(&v1alpha1.Director{}, onEvents(readdress[*v1alpha1.Director](c.Cluster))).
		Watches(&v1alpha1.Director{}, onEvents(c.proxyChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.occupiedChanged)).
		Watches(&v1alpha1.RealServerNode{}, onEvents(readdress[*v1alpha1.RealServerNode](c.Cluster))).
		Complete(c)
	if err != nil {
		return fmt.Errorf("making the controller of Services: %w", err)
	}
	return nil
}

// Cached says what the cache of the controller's client holds.
func Cached() cache.Options {
	return cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{&corev1.ConfigMap{}: {Namespaces: map[string]cache.Config{
			cilium.Config.Namespace: {FieldSelector: fields.OneTermEqualSelector("metadata.name", cilium.Config.Name)},
		}}},
	}
}

// fieldManager is by whose name the API server knows what the manager has written.
const fieldManager = "lvs-manager"

const (
	// serviceIndex leads from the name of a Service to its VirtualServers, and to its EndpointSlices.
	serviceIndex = "service"
	// addressIndex leads from an address to the VirtualServers that users made for it.
	addressIndex = "address"
)

// indexes are those of VirtualServers.
var indexes = map[string]client.IndexerFunc{serviceIndex: indexService, addressIndex: indexAddresses}

func indexAddresses(object client.Object) []string {
	vs, is := object.(*v1alpha1.VirtualServer)
	if !is || len(indexService(object)) > 0 {
		return nil
	}
	var addrs []string
	for _, addr := range vs.Spec.Addresses {
		addrs = append(addrs, string(addr))
	}
	return addrs
}

func indexService(object client.Object) []string {
	if service := object.GetLabels()[v1alpha1.LabelService]; service != "" {
		return []string{service}
	}
	return nil
}

func indexEndpoints(object client.Object) []string {
	return []string{object.GetLabels()[discoveryv1.LabelServiceName]}
}

// begin makes what the controller remembers.
func (c *Controller) begin() {
	c.ledger, c.waiting, c.written = newLedger(), map[types.NamespacedName]string{}, map[types.NamespacedName]*written{}
	if c.Cluster == nil {
		c.Cluster = snapshot.New(&snapshot.Workloads{})
	}
}

// onEvents takes in what happens to objects of a kind, and has the Services looked at that changed
// names. Before is nil for a new object, and after for one that is gone.
func onEvents[T interface {
	client.Object
	comparable
}](changed func(before, after T) []types.NamespacedName) handler.Funcs {
	enqueue := func(q queue, before, after client.Object) {
		was, _ := before.(T)
		is, _ := after.(T)
		for _, name := range changed(was, is) {
			q.Add(reconcile.Request{NamespacedName: name})
		}
	}
	return handler.Funcs{
		CreateFunc:  func(_ context.Context, e event.CreateEvent, q queue) { enqueue(q, nil, e.Object) },
		UpdateFunc:  func(_ context.Context, e event.UpdateEvent, q queue) { enqueue(q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc:  func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(q, e.Object, nil) },
		GenericFunc: func(context.Context, event.GenericEvent, queue) {},
	}
}

// serverChanged names the Service that a VirtualServer was made for. Its owner is known too when
// somebody took the label off.
func (c *Controller) serverChanged(before, after *v1alpha1.VirtualServer) []types.NamespacedName {
	vs := cmp.Or(after, before)
	if owner := metav1.GetControllerOf(vs); owner != nil && owner.Kind == "Service" {
		return []types.NamespacedName{{Namespace: vs.Namespace, Name: owner.Name}}
	}
	if after != nil {
		return nil
	}
	return c.waitingOnes() // A user has given up an address.
}

// claimChanged names the Services that have an address, or had it: another manager may have taken it
// back that this one counts on. A new claim makes room for nobody who waits.
func (c *Controller) claimChanged(before, after *v1alpha1.AddressClaim) []types.NamespacedName {
	c.ledger.set(cmp.Or(after, before), after != nil)
	var names []types.NamespacedName
	if before != nil {
		names = c.waitingOnes()
	}
	for _, claim := range []*v1alpha1.AddressClaim{before, after} {
		if claim != nil {
			names = append(names, snapshot.HoldersOf(claim)...)
		}
	}
	return names
}

// readdress takes in which addresses nodes have.
func readdress[T interface {
	client.Object
	comparable
}](cluster *snapshot.Cluster) func(before, after T) []types.NamespacedName {
	return func(before, after T) []types.NamespacedName {
		if none := *new(T); after != none {
			cluster.Set(context.Background(), after)
		} else {
			cluster.Delete(context.Background(), before)
		}
		return nil
	}
}

// waitingOnes are the Services with problems.
func (c *Controller) waitingOnes() []types.NamespacedName {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := make([]types.NamespacedName, 0, len(c.waiting))
	for name := range maps.Keys(c.waiting) {
		names = append(names, name)
	}
	return names
}
