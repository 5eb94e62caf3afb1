package service

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// The handlers in this file return the Services that an event affects directly. They reach the
// Services that wait for an address by invalidating the plan.

func (c *Controller) serviceChanged(before, after *corev1.Service) []types.NamespacedName {
	name := client.ObjectKeyFromObject(cmp.Or(after, before))
	names := []types.NamespacedName{name}
	request := func(service *corev1.Service) *ipam.Service {
		if service == nil {
			return nil
		}
		return c.planner.parse(service)
	}
	oldRequest, newRequest := request(before), request(after)
	// The plan stays valid for the Services that came earlier. It lacks this one, whose own turn therefore renews it.
	if before == nil && newRequest != nil && takesAnyAddress(newRequest) && len(externalIPs(after))+len(c.claims.heldBy(name)) == 0 {
		return names
	}
	if oldRequest != nil && newRequest != nil && maps.Equal(before.Labels, after.Labels) {
		if len(c.claims.heldBy(name)) > 0 { // The manager's own writes must not each cause a new plan.
			oldRequest.Previous = newRequest.Previous
			oldRequest.Current = newRequest.Current
			oldRequest.Foreign = newRequest.Foreign
		}
		if reflect.DeepEqual(oldRequest, newRequest) {
			return names
		}
	}
	if oldRequest != nil || newRequest != nil || !slices.Equal(externalIPs(before), externalIPs(after)) {
		c.planner.invalidate()
	}
	if oldRequest != nil && oldRequest.Share != "" {
		names = append(names, c.claims.soleHolders(oldRequest.Share)...)
	}
	return names
}

// takesAnyAddress reports whether a request has no claim to an address that a plan may have given to another Service.
func takesAnyAddress(request *ipam.Service) bool {
	return len(request.Requested)+len(request.Previous)+len(request.Current) == 0 && request.Range == "" && request.Share == ""
}

func (c *Controller) namespaceChanged(before, after *corev1.Namespace) []types.NamespacedName {
	if before == nil || after == nil || !maps.Equal(before.Labels, after.Labels) {
		c.planner.invalidate()
	}
	return nil
}

// serverChanged finds the Service of a VirtualServer by its owner, which remains when the label is removed.
func (c *Controller) serverChanged(before, after *v1alpha1.VirtualServer) []types.NamespacedName {
	if before != nil && len(indexAddresses(before)) > 0 || after != nil && len(indexAddresses(after)) > 0 {
		c.planner.invalidate()
	}
	vs := cmp.Or(after, before)
	if owner := metav1.GetControllerOf(vs); owner != nil && owner.Kind == "Service" {
		return []types.NamespacedName{{Namespace: vs.Namespace, Name: owner.Name}}
	}
	if after != nil {
		return nil
	}
	// A Service may have been waiting for the name.
	return slices.DeleteFunc(c.claims.holders(), func(name types.NamespacedName) bool {
		return name.Namespace != vs.Namespace || !strings.HasPrefix(vs.Name, name.Name+"-")
	})
}

// addsHolder reports whether a Service has taken the address. Such a change leaves the plan valid.
func addsHolder(before, after *v1alpha1.AddressClaim) bool {
	return after != nil && (before == nil || len(after.Spec.Holders) > len(before.Spec.Holders))
}

// claimChanged includes the former holders: another manager may have released an address that this one counts on.
func (c *Controller) claimChanged(before, after *v1alpha1.AddressClaim) []types.NamespacedName {
	c.claims.set(cmp.Or(after, before), after != nil)
	if !addsHolder(before, after) {
		c.planner.invalidate()
	}
	var names []types.NamespacedName
	keys := map[string]bool{"": true}
	for _, claim := range []*v1alpha1.AddressClaim{before, after} {
		if claim == nil {
			continue
		}
		for _, holder := range claim.Spec.Holders {
			names = append(names, types.NamespacedName{Namespace: holder.Namespace, Name: holder.Service})
			if !keys[holder.Share] {
				keys[holder.Share], names = true, append(names, c.claims.soleHolders(holder.Share)...)
			}
		}
	}
	return names
}

// ciliumChanged requeues all Services with an address, except for a tenant's ConfigMap that has the name of Cilium's.
func (c *Controller) ciliumChanged(ctx context.Context, object client.Object) []reconcile.Request {
	if config, ok := object.(*corev1.ConfigMap); ok && !cilium.IsConfig(ctx, c.Client, config) {
		return nil
	}
	var requests []reconcile.Request
	for _, name := range c.claims.holders() {
		requests = append(requests, reconcile.Request{NamespacedName: name})
	}
	return requests
}

// nodeChanged handles Nodes, Directors and RealServerNodes, which all report the addresses of a node.
func (c *Controller) nodeChanged(before, after client.Object) []types.NamespacedName {
	var changed bool
	if after != nil {
		changed = c.Nodes.Set(after)
	} else {
		changed = c.Nodes.Delete(before)
	}
	if changed {
		c.planner.invalidate()
	}
	return nil
}
