package service

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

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
		WithOptions(controller.Options{MaxConcurrentReconciles: 1, NewQueue: c.planner.newQueue}).
		Watches(&corev1.Service{}, onEvents(c.serviceChanged)).
		Watches(&corev1.Namespace{}, onEvents(c.namespaceChanged)).
		Watches(&v1alpha1.VirtualServer{}, onEvents(c.serverChanged)).
		Watches(&v1alpha1.AddressClaim{}, onEvents(c.claimChanged)).
		Watches(&v1alpha1.DirectorPool{}, onEvents(func(_, _ *v1alpha1.DirectorPool) []types.NamespacedName {
			c.planner.invalidate()
			return c.ledger.holders() // Their addresses may be in no range any more.
		}), builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&discoveryv1.EndpointSlice{}, onEvents(endpointsChanged)).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(c.ciliumChanged)).
		Watches(&rbacv1.ClusterRoleBinding{}, handler.EnqueueRequestsFromMapFunc(c.ciliumChanged)).
		Watches(&corev1.Node{}, onEvents(readdress[*corev1.Node](c))).
		Watches(&v1alpha1.Director{}, onEvents(readdress[*v1alpha1.Director](c))).
		Watches(&v1alpha1.Director{}, onEvents(c.proxyChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.occupiedChanged)).
		Watches(&v1alpha1.RealServerNode{}, onEvents(readdress[*v1alpha1.RealServerNode](c))).
		Complete(c)
	if err != nil {
		return fmt.Errorf("making the controller of Services: %w", err)
	}
	return nil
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
	if !is {
		return nil
	}
	if _, generated := generatedFor(vs); generated {
		return nil
	}
	var addrs []string
	for _, text := range vs.Spec.Addresses {
		for _, addr := range parseList(string(text)) {
			addrs = append(addrs, addr.String())
		}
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
	c.ledger, c.warned, c.written = newLedger(), map[types.NamespacedName][]uint64{}, map[types.NamespacedName]*written{}
	c.planner = &planner{reader: c.Client, ledger: c.ledger, parse: func(service *corev1.Service) *ipam.Service {
		if !c.isOurs(service) {
			return nil
		}
		request, _ := requestOf(service, c.Read)
		return request
	}}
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
