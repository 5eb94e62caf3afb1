package diagnose

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// avoidedByProxy are the causes that point to a tunnel, an anti-spoofing filter or the return path. kube-proxy uses the
// pod network and the nodes' own addresses, so it depends on none of them.
var avoidedByProxy = []string{
	CauseTunnelBroken, CauseDroppedByNetwork, CauseVIPMissing, CauseNoReturnRoute, CauseHandshakesStall, v1alpha1.ReasonAnswersLost,
}

// ClusterProxyRemedy returns a sentence, without its period, that offers kube-proxy in place of the directors' forwarding.
// It returns "" unless the directors forward for a Service of type LoadBalancer.
func ClusterProxyRemedy(state *cluster.State, vs *v1alpha1.VirtualServer) string {
	if vs.Labels[v1alpha1.LabelService] == "" || vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy {
		return ""
	}
	// With the policy Local, kube-proxy would use only the pods on the active director.
	remedy := "If you cannot change the network, let kube-proxy forward, which hides clients' addresses from the pods: " +
		"give this Service the annotation " + v1alpha1.AnnotationForwardingMethod + ": ClusterProxy and externalTrafficPolicy Cluster"
	if manager := state.Pod(cluster.Manager, ""); manager != nil && cluster.ProxyAllServices.IsIn(&manager.Spec) {
		return remedy
	}
	return remedy + ", or for all Services, " + cluster.ProxyAllServices.Advice(state.Installer)
}

// Offer puts another remedy, which may be "", before the one that introduces the command.
func (p *Problem) Offer(alternative string) {
	if alternative != "" && p.Remedy != "" && !strings.HasPrefix(p.Remedy, alternative) {
		p.Remedy = alternative + ". Otherwise, " + strings.ToLower(p.Remedy[:1]) + p.Remedy[1:]
	}
}

// orClusterProxy adds the ClusterProxyRemedy to a failure that fix has completed.
func (e *evidence) orClusterProxy(f finding) finding {
	f.problem.Offer(ClusterProxyRemedy(e.state, e.vs))
	return f
}

// withProxyForNetworkFault applies orClusterProxy to the causes that kube-proxy avoids.
func (e *evidence) withProxyForNetworkFault(f finding) finding {
	if f.problem == nil || !slices.Contains(avoidedByProxy, f.problem.Cause) {
		return f
	}
	return e.orClusterProxy(f)
}
