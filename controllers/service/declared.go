package service

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
)

// endpointFacts finds the endpoints at which a health check could reach more than the Service's pods.
func endpointFacts(service *corev1.Service, all []discoveryv1.EndpointSlice, nodes *snapshot.NodeStore) (facts balancing.Facts) {
	var nonPods, onNodes []netip.Addr
	for i := range all {
		nonPods = append(nonPods, nonPodEndpoints(&all[i])...)
		onNodes = append(onNodes, nodeEndpoints(&all[i], nodes)...)
	}
	if len(nonPods) > 0 {
		facts.NonPod = slices.MinFunc(nonPods, netip.Addr.Compare).String()
	}
	if len(onNodes) > 0 {
		facts.HostNetwork = slices.MinFunc(onNodes, netip.Addr.Compare).String()
		facts.Targets = balancing.TargetsOf(service)
	}
	return facts
}

// nodeEndpoints returns the endpoints that have a node's address. The manager may not read pods, so it
// recognizes hostNetwork in this way.
func nodeEndpoints(slice *discoveryv1.EndpointSlice, nodes *snapshot.NodeStore) (addrs []netip.Addr) {
	if slice == nil {
		return nil
	}
	for _, endpoint := range slice.Endpoints {
		for _, text := range endpoint.Addresses {
			addrs = append(addrs, slices.DeleteFunc(parseList(text), func(addr netip.Addr) bool { return !nodes.HasAddress(addr) })...)
		}
	}
	return addrs
}

// nodeEndpointsChanged returns a handler for the changes of an EndpointSlice that affect nodeEndpoints.
func nodeEndpointsChanged(nodes *snapshot.NodeStore) func(before, after *discoveryv1.EndpointSlice) []types.NamespacedName {
	return func(before, after *discoveryv1.EndpointSlice) []types.NamespacedName {
		return servicesOf(before, after, nodeEndpoints(before, nodes), nodeEndpoints(after, nodes))
	}
}

// missingModules returns, for each pool, the sorted kernel modules that any of its directors lacks.
func missingModules(directors []v1alpha1.Director) map[string][]string {
	missing := map[string][]string{}
	for i := range directors {
		pool := directors[i].Spec.DirectorPoolName
		for _, module := range directors[i].Status.MissingModules {
			if at, found := slices.BinarySearch(missing[pool], module.Name); !found {
				missing[pool] = slices.Insert(missing[pool], at, module.Name)
			}
		}
	}
	return missing
}

// reportBalancing returns a copy of the view's Service with the current condition BalancingApplied.
func (view *serviceView) reportBalancing(ctx context.Context) (*corev1.Service, error) {
	var condition *metav1.Condition
	if view.balancing != nil {
		var err error
		if condition, err = view.balancing.Report(ctx, view.service, slices.Collect(maps.Values(view.servers))); err != nil {
			return nil, fmt.Errorf("reporting the balancing of Service %s: %w", view.name, err)
		}
	}
	changed := view.service.DeepCopy()
	if condition == nil {
		meta.RemoveStatusCondition(&changed.Status.Conditions, v1alpha1.ConditionBalancingApplied)
	} else {
		meta.SetStatusCondition(&changed.Status.Conditions, *condition)
	}
	return changed, nil
}
