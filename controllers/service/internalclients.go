package service

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/service/internalclients"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

// A pod that reaches a VIP through a director is masqueraded by its network plugin, but
// externalTrafficPolicy Local promises to preserve the pod's address, as kube-proxy does. So
// kube-proxy handles the internal clients of such a Service, wherever it can know the VIP without
// affecting external clients, unless the Service has health checks. In the mode ClusterProxy it does so
// for every Service, so that network policies see a connection from pod to pod. In the mode Auto,
// package internalclients decides about the remaining Services.

// ipMode returns VIP if the cluster's service proxy must handle an address, and Proxy if it must
// ignore it.
func (view *serviceView) ipMode(addr netip.Addr) corev1.LoadBalancerIPMode {
	if isClosed(view.service, addr) {
		return corev1.LoadBalancerIPModeProxy // kube-proxy would admit the clients on every node.
	}
	vs := view.servers[addr]
	if vs != nil && (vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy || vs.Spec.InternalClients == v1alpha1.InternalClientsClusterProxy) {
		return corev1.LoadBalancerIPModeVIP
	}
	return corev1.LoadBalancerIPModeProxy
}

// internalProxyPools returns the pools in which kube-proxy may handle the internal clients of a
// Service.
func (c *Controller) internalProxyPools(ctx context.Context, service *corev1.Service) (map[string]bool, error) {
	proxyPools := map[string]bool{}
	method, _ := methodOf(service)
	// With source ranges, kube-proxy drops the packets that directors relay after a takeover.
	clients, _ := allowedClients(service)
	prefersProxy := isLocal(service) || c.InternalClients == internalclients.Auto
	wanted := prefersProxy && method == "" && len(clients) == 0
	if c.InternalClients == internalclients.ClusterProxy {
		wanted = method != v1alpha1.ForwardingMethodDR
	}
	if !c.manages(service) || !wanted {
		return proxyPools, nil
	}
	settings, err := cilium.Settings(ctx, c.Client)
	if err != nil || cilium.ReplacesProxy(settings) {
		return proxyPools, err
	}
	var directors v1alpha1.DirectorList
	var pools v1alpha1.DirectorPoolList
	for _, list := range []client.ObjectList{&directors, &pools} {
		if err := c.Client.List(ctx, list); err != nil {
			return nil, fmt.Errorf("reading the mode of kube-proxy: %w", err)
		}
	}
	if kubeProxyUsesRules(directors.Items) {
		for i := range pools.Items {
			// The guard keeps external clients away from kube-proxy.
			proxyPools[pools.Items[i].Name] = pools.Items[i].Spec.Guard != v1alpha1.GuardDisabled
		}
	}
	return proxyPools, nil
}

// setInternalClients completes the desired VirtualServer in one of view.proxyPools. stored is nil for a new one.
func (view *serviceView) setInternalClients(desired, stored *v1alpha1.VirtualServer) {
	switch {
	case isLocal(view.service) && view.internalClients != internalclients.ClusterProxy && view.mayHaveChecks(stored):
		// kube-proxy would send connections to ready pods that fail the checks.
	case isLocal(view.service):
		desired.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
	case view.internalClients == internalclients.Auto:
		decision := internalclients.Decide(stored)
		if decision.Proxy {
			desired.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
		}
		if decision.Record != "" {
			metav1.SetMetaDataAnnotation(&desired.ObjectMeta, internalclients.Annotation, decision.Record)
		}
	default:
		desired.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
		// kube-proxy would divert a directly routed packet that passes a node's bridge to any pod.
		desired.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
	}
}

// mayHaveChecks reports whether a stored VirtualServer has declared or edited health checks. Only its first write shows
// which declared settings are accepted, so until then any declaration counts. stored is nil for a new one.
func (view *serviceView) mayHaveChecks(stored *v1alpha1.VirtualServer) bool {
	if stored == nil {
		return balancing.Declares(view.service)
	}
	return len(stored.Spec.HealthChecks) > 0
}

func isLocal(service *corev1.Service) bool {
	return service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
}

// kubeProxyUsesRules reports whether directors have found kube-proxy, and none has found it in ipvs
// mode. That mode assigns the VIP to all nodes, which then answer ARP for it.
func kubeProxyUsesRules(directors []v1alpha1.Director) bool {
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

// proxyModeChanged returns all Services with an address when a director reports another mode of
// kube-proxy, or other missing kernel modules, such as those of schedulers.
func (c *Controller) proxyModeChanged(before, after *v1alpha1.Director) []types.NamespacedName {
	modeOf := func(director *v1alpha1.Director) v1alpha1.KubeProxyMode {
		if director == nil {
			return ""
		}
		return director.Status.KubeProxyMode
	}
	modulesOf := func(director *v1alpha1.Director) []v1alpha1.MissingModule {
		if director == nil {
			return nil
		}
		return director.Status.MissingModules
	}
	if modeOf(before) == modeOf(after) && slices.Equal(modulesOf(before), modulesOf(after)) {
		return nil
	}
	return c.claims.holders()
}
