package servicestatus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
)

// The index names have a prefix because the manager's controllers share one cache.
const (
	// ownerIndex finds VirtualServers by the UID of their Service.
	ownerIndex = "servicestatus.owner"
	// sliceIndex finds EndpointSlices by the name of their Service.
	sliceIndex = "servicestatus.service"
	// lossIndex finds the RealServerNodes that lose replies by the NAMESPACE/NAME of a
	// VirtualServer.
	lossIndex = "servicestatus.answersLost"
)

// SetupWithManager registers the controller and its indexes.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	c.warned = map[types.NamespacedName]string{}
	ctx, indexer := context.Background(), mgr.GetFieldIndexer()
	if err := errors.Join(
		indexer.IndexField(ctx, &v1alpha1.VirtualServer{}, ownerIndex, ownerUID),
		indexer.IndexField(ctx, &discoveryv1.EndpointSlice{}, sliceIndex, func(slice client.Object) []string {
			return []string{slice.GetLabels()[discoveryv1.LabelServiceName]}
		}),
		indexer.IndexField(ctx, &v1alpha1.RealServerNode{}, lossIndex, affectedServers),
	); err != nil {
		return fmt.Errorf("indexing for the status of Services: %w", err)
	}
	lossChanged := predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
		return !slices.Equal(affectedServers(e.ObjectOld), affectedServers(e.ObjectNew))
	}}
	err := builder.ControllerManagedBy(mgr).Named("service-status").
		WithOptions(controller.Options{MaxConcurrentReconciles: 1}).
		For(&corev1.Service{}).
		Owns(&v1alpha1.VirtualServer{}).
		Watches(&discoveryv1.EndpointSlice{}, handler.EnqueueRequestsFromMapFunc(serviceOfSlice)).
		Watches(&v1alpha1.RealServerNode{}, handler.EnqueueRequestsFromMapFunc(c.affectedServices), builder.WithPredicates(lossChanged)).
		Complete(c)
	if err != nil {
		return fmt.Errorf("creating the controller for the status of Services: %w", err)
	}
	return nil
}

func owningService(vs client.Object) *metav1.OwnerReference {
	if owner := metav1.GetControllerOfNoCopy(vs); owner != nil && owner.Kind == "Service" {
		return owner
	}
	return nil
}

func ownerUID(vs client.Object) []string {
	if owner := owningService(vs); owner != nil {
		return []string{string(owner.UID)}
	}
	return nil
}

// affectedServers returns the VirtualServers whose replies a RealServerNode loses.
func affectedServers(object client.Object) []string {
	if node, ok := object.(*v1alpha1.RealServerNode); ok && answersLost(node) != nil {
		return node.Status.VirtualServers
	}
	return nil
}

// affectedServices skips a VirtualServer that is not cached, because its own event will follow.
func (c *Controller) affectedServices(ctx context.Context, node client.Object) []reconcile.Request {
	var requests []reconcile.Request
	for _, key := range affectedServers(node) {
		namespace, name, _ := strings.Cut(key, "/")
		var vs v1alpha1.VirtualServer
		if c.Client.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, &vs, client.UnsafeDisableDeepCopy) != nil {
			continue
		}
		if owner := owningService(&vs); owner != nil {
			requests = append(requests, reconcile.Request{Namespace: namespace, Name: owner.Name})
		}
	}
	return requests
}

func serviceOfSlice(_ context.Context, slice client.Object) []reconcile.Request {
	name := slice.GetLabels()[discoveryv1.LabelServiceName]
	if name == "" {
		return nil
	}
	return []reconcile.Request{{Namespace: slice.GetNamespace(), Name: name}}
}
