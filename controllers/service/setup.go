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
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// SetupWithManager registers the controller and its indexes.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	c.Client = client.WithFieldOwner(c.Client, fieldManager)
	c.initState()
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
		WithOptions(controller.Options{MaxConcurrentReconciles: workers, NewQueue: c.planner.newQueue}).
		Watches(&corev1.Service{}, onEvents(c.serviceChanged)).
		Watches(&corev1.Namespace{}, onEvents(c.namespaceChanged)).
		Watches(&v1alpha1.VirtualServer{}, onEvents(c.serverChanged)).
		Watches(&v1alpha1.AddressClaim{}, onEvents(c.claimChanged)).
		Watches(&v1alpha1.DirectorPool{}, onEvents(func(_, _ *v1alpha1.DirectorPool) []types.NamespacedName {
			c.planner.invalidate()
			return c.claims.holders() // Their addresses may no longer be in a range.
		}), builder.WithPredicates(predicate.Or(snapshot.SpecChanged(), predicate.AnnotationChangedPredicate{}))).
		Watches(&discoveryv1.EndpointSlice{}, onEvents(endpointsChanged)).
		Watches(&discoveryv1.EndpointSlice{}, onEvents(nodeEndpointsChanged(c.Nodes))).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(c.ciliumChanged)).
		Watches(&rbacv1.ClusterRoleBinding{}, handler.EnqueueRequestsFromMapFunc(c.ciliumChanged)).
		Watches(&corev1.Node{}, onEvents(c.nodeChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.nodeChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.proxyModeChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.directorsChanged)).
		Watches(&v1alpha1.Director{}, onEvents(c.occupiedChanged)).
		Watches(&v1alpha1.RealServerNode{}, onEvents(c.nodeChanged)).
		Complete(c)
	if err != nil {
		return fmt.Errorf("creating the Service controller: %w", err)
	}
	return nil
}

// workers is the number of writes that can be in flight. Addresses are still taken one at a time, so more would only wait.
const workers = 4

// fieldManager owns the manager's writes in managed fields.
const fieldManager = "lvs-manager"

const (
	// serviceIndex finds VirtualServers and EndpointSlices by the name of their Service.
	serviceIndex = "service"
	// addressIndex finds users' VirtualServers by address.
	addressIndex = "address"
)

// indexes are the field indexes of VirtualServers.
var indexes = map[string]client.IndexerFunc{serviceIndex: indexService, addressIndex: indexAddresses}

func indexAddresses(object client.Object) []string {
	vs, ok := object.(*v1alpha1.VirtualServer)
	if !ok {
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

// initState creates the controller's in-memory state.
func (c *Controller) initState() {
	c.claims = newClaimCache()
	c.warned = map[types.NamespacedName][]uint64{}
	c.declarations = &balancing.Tracker{Client: c.Client, Events: c.Events, Now: c.Now}
	c.statuses = map[types.NamespacedName]*statusRecord{}
	c.records = map[types.NamespacedName]annotation.Writes{}
	c.planner = &planner{reader: c.Client, claims: c.claims, parse: func(service *corev1.Service) *ipam.Service {
		if !c.manages(service) {
			return nil
		}
		request, _ := requestOf(service, c.EnabledDialects)
		return request
	}}
}

// onEvents returns a handler that queues the Services that changed returns. Before is nil for a new
// object, and after is nil for a deleted one.
func onEvents[T client.Object](changed func(before, after T) []types.NamespacedName) handler.Funcs {
	enqueue := func(q queue, before, after client.Object) {
		oldObject, _ := before.(T)
		newObject, _ := after.(T)
		for _, name := range changed(oldObject, newObject) {
			q.Add(reconcile.Request{NamespacedName: name})
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) { enqueue(q, nil, e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q queue) { enqueue(q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q queue) { enqueue(q, e.Object, nil) },
	}
}
