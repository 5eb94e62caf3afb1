package service

import (
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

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

// denialGaps warns about each address whose deniedSources do not apply inside the cluster.
func (view *serviceView) denialGaps() (problems []ipam.Problem) {
	for _, addr := range slices.SortedFunc(maps.Keys(view.servers), netip.Addr.Compare) {
		spec := &view.servers[addr].Spec
		if len(spec.DeniedSources) == 0 || view.ipMode(addr) != corev1.LoadBalancerIPModeVIP {
			continue
		}
		setting := "services.internalClients"
		if spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy {
			setting = "the forwarding method"
		}
		problems = append(problems, warningf("deniedSources does not stop clients inside the cluster from reaching %s, "+
			"because %s is ClusterProxy; use a NetworkPolicy for them", addr, setting))
	}
	return problems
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
