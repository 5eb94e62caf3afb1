package service

import (
	"context"
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

// A pod that reaches a VIP through a director is masqueraded by its network plugin. externalTrafficPolicy
// Local promises the pod's own address, which kube-proxy keeps. So kube-proxy serves the internal clients of
// such a Service, wherever it can know the VIP without harm to clients outside.

// ipMode tells the cluster's proxy whether it serves an address (VIP) or keeps away from it (Proxy).
func (of *objects) ipMode(addr netip.Addr) corev1.LoadBalancerIPMode {
	vs := of.servers[addr]
	if vs != nil && (vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy || vs.Spec.InternalClients == v1alpha1.InternalClientsClusterProxy) {
		return corev1.LoadBalancerIPModeVIP
	}
	return corev1.LoadBalancerIPModeProxy
}

// poolsBesideProxy returns the pools in which kube-proxy is to serve the internal clients of a Service.
func (c *Controller) poolsBesideProxy(ctx context.Context, service *corev1.Service) (map[string]bool, error) {
	beside := map[string]bool{}
	method, _ := methodOf(service)
	// With source ranges kube-proxy drops what directors hand to each other after a takeover.
	clients, _ := clientsOf(service)
	if !c.isOurs(service) || service.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal || method != "" || len(clients) > 0 {
		return beside, nil
	}
	settings, err := c.ciliumSettings(ctx)
	if err != nil || cilium.ReplacesProxy(settings) {
		return beside, err
	}
	var directors v1alpha1.DirectorList
	var pools v1alpha1.DirectorPoolList
	for _, list := range []client.ObjectList{&directors, &pools} {
		if err := c.Client.List(ctx, list); err != nil {
			return nil, fmt.Errorf("looking for the mode of kube-proxy: %w", err)
		}
	}
	if worksByRules(directors.Items) {
		for i := range pools.Items {
			// The guard keeps clients outside from kube-proxy.
			beside[pools.Items[i].Name] = pools.Items[i].Spec.Guard != v1alpha1.GuardDisabled
		}
	}
	return beside, nil
}

// worksByRules says whether directors have found kube-proxy, and in ipvs mode nowhere. That mode puts a VIP
// on all nodes, which then answer ARP for it.
func worksByRules(directors []v1alpha1.Director) bool {
	found := false
	for i := range directors {
		mode := directors[i].Status.KubeProxyMode
		if mode == v1alpha1.KubeProxyIPVS {
			return false
		}
		found = found || mode != ""
	}
	return found
}

// proxyChanged names all Services with an address when a director finds kube-proxy in another mode.
func (c *Controller) proxyChanged(before, after *v1alpha1.Director) []types.NamespacedName {
	modeOf := func(director *v1alpha1.Director) v1alpha1.KubeProxyMode {
		if director == nil {
			return ""
		}
		return director.Status.KubeProxyMode
	}
	if modeOf(before) == modeOf(after) {
		return nil
	}
	return c.ledger.holders()
}
