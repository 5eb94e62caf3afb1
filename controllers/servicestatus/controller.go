// Package servicestatus reports on each Service of type LoadBalancer whether its clients get
// replies. It sums up the reports of directors and agents in conditions and in events.
// Forwarding does not depend on it. Start with Controller.Reconcile; readyCondition and decide hold
// the rules.
package servicestatus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// fieldManager owns the condition in a Service's managed fields.
const fieldManager = "lvs-manager/service-status"

// Controller maintains the condition v1alpha1.ConditionServiceReady. It reconciles one Service at a time.
type Controller struct {
	// Client reads from the manager's cache.
	Client client.Client
	Events events.EventRecorder
	Now    func() time.Time

	// warned holds decision.warned for each Service. A new manager repeats each open warning once.
	warned map[types.NamespacedName]string
}

// Reconcile updates the condition of one Service.
func (c *Controller) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	name, service := request.NamespacedName, &corev1.Service{}
	if err := c.Client.Get(ctx, name, service); apierrors.IsNotFound(err) {
		delete(c.warned, name)
		return reconcile.Result{}, nil
	} else if err != nil {
		return reconcile.Result{}, fmt.Errorf("reading Service %s: %w", name, err)
	}
	observed, err := c.observe(ctx, service)
	if err != nil {
		return reconcile.Result{}, err
	}
	d := decide(observed, c.warned[name], c.Now())
	if d.write {
		changed := service.DeepCopy()
		changed.Status.Conditions = d.conditions
		patch := client.MergeFromWithOptions(service, client.MergeFromWithOptimisticLock{})
		err := c.Client.Status().Patch(ctx, changed, patch, client.FieldOwner(fieldManager))
		if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
			return reconcile.Result{}, nil // The watch event of the newer version triggers another reconcile.
		} else if err != nil {
			return reconcile.Result{}, fmt.Errorf("writing the status of Service %s: %w", name, err)
		}
	}
	if d.eventType != "" {
		condition := meta.FindStatusCondition(d.conditions, v1alpha1.ConditionServiceReady)
		c.Events.Eventf(service, nil, d.eventType, condition.Reason, "Forward", "%s", condition.Message)
	}
	if eventType, condition := handshakeEvent(service.Status.Conditions, d.conditions); eventType != "" {
		c.Events.Eventf(service, nil, eventType, condition.Reason, "Forward", "%s", condition.Message)
	}
	c.warned[name] = d.warned
	if d.warned == "" {
		delete(c.warned, name)
	}
	return reconcile.Result{RequeueAfter: d.recheck}, nil
}

// observe reads the objects of one Service by index. They are shared with the cache and must not be modified.
func (c *Controller) observe(ctx context.Context, service *corev1.Service) (observation, error) {
	o := observation{service: service}
	if addressCondition(service) == nil {
		return o, nil
	}
	namespace := client.InNamespace(service.Namespace)
	var servers v1alpha1.VirtualServerList
	if err := c.Client.List(ctx, &servers, namespace, client.MatchingFields{ownerIndex: string(service.UID)}, client.UnsafeDisableDeepCopy); err != nil {
		return o, fmt.Errorf("listing the VirtualServers of the Service: %w", err)
	}
	var endpoints discoveryv1.EndpointSliceList
	if err := c.Client.List(ctx, &endpoints, namespace, client.MatchingFields{sliceIndex: service.Name}, client.UnsafeDisableDeepCopy); err != nil {
		return o, fmt.Errorf("listing the EndpointSlices of the Service: %w", err)
	}
	o.servers, o.slices = servers.Items, endpoints.Items
	for i := range o.servers {
		var nodes v1alpha1.RealServerNodeList
		affected := client.MatchingFields{lossIndex: client.ObjectKeyFromObject(&o.servers[i]).String()}
		if err := c.Client.List(ctx, &nodes, affected, client.UnsafeDisableDeepCopy); err != nil {
			return o, fmt.Errorf("listing the nodes that lose replies: %w", err)
		}
		o.lossyNodes = append(o.lossyNodes, nodes.Items...)
	}
	slices.SortFunc(o.servers, func(a, b v1alpha1.VirtualServer) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(o.lossyNodes, func(a, b v1alpha1.RealServerNode) int { return cmp.Compare(a.Name, b.Name) })
	o.lossyNodes = slices.CompactFunc(o.lossyNodes, func(a, b v1alpha1.RealServerNode) bool { return a.Name == b.Name })
	return o, nil
}
