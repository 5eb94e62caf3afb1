package diagnose

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// antiSpoofingHint is for a fault that such a filter can cause as well.
const antiSpoofingHint = "an anti-spoofing filter may keep the director from sending with clients' source addresses"

// networkDrops reports whether the servers answer the packets that the active director sends from its own
// address, but not those that it forwards. They differ only in the source address.
func (e *evidence) networkDrops() bool {
	reply, from := e.through()
	if reply != telemetry.Silent || !e.port.Announced || e.port.Marked {
		return false
	}
	chain, _ := e.chainForStandby(from)
	reachesServer := slices.ContainsFunc(e.probes[directorOn(e.active)].Servers, func(s telemetry.ServerProbe) bool {
		return s.VIP == telemetry.Accepted
	})
	return e.passesFirewall(chain) && reachesServer && e.serversStatus() == OK && !e.serversIgnore(from)
}

// passesFirewall reports whether a probe has passed the chain that the active director found for its source.
func (e *evidence) passesFirewall(chain *telemetry.Chain) bool {
	passesLegacyRules := !drops(chain) && e.scheduledDuringProbes()
	return chain == nil || passesLegacyRules
}

// scheduledDuringProbes reports whether connections have reached IPVS on the active director.
func (e *evidence) scheduledDuringProbes() bool {
	after := e.afterProbes.Find(directorOn(e.active), e.target)
	measured := e.port.Traffic != nil && after != nil && after.Traffic != nil
	return measured && after.Traffic.Connections > e.port.Traffic.Connections
}

// serversIgnore reports whether a standby fails to connect to a server even without the active director.
func (e *evidence) serversIgnore(standby string) bool {
	return slices.ContainsFunc(e.probes[directorOn(standby)].Servers, func(s telemetry.ServerProbe) bool { return failed(s.VIP) })
}

func (e *evidence) droppedByNetwork() finding {
	const allow = "Let the directors' ports send from any source address, " +
		"in the anti-spoofing filter (port security) of the switch or hypervisor"
	_, from := e.through()
	f := failure(CauseDroppedByNetwork, "the servers answer %s, but not a connection that it forwards for %s", e.active, from).
		with("directors forward packets with the client's source address, which an anti-spoofing filter drops")
	if e.vs.Labels[v1alpha1.LabelService] == "" {
		return f.fix(remedy.Network, allow+". These are the ports",
			"kubectl get directors.lvs-operator.io -o custom-columns=NODE:.metadata.name,INTERFACE:.status.interface,MAC:.status.mac")
	}
	// With the policy Local, kube-proxy would use only the pods on the active director.
	return f.fix(remedy.Network, allow+". This command switches only this Service to ClusterProxy",
		`kubectl -n %s patch service %s --type=merge -p '{"metadata":{"annotations":{%q:%q}},"spec":{"externalTrafficPolicy":"Cluster"}}'`,
		e.vs.Namespace, e.vs.Spec.ServiceName, v1alpha1.AnnotationForwardingMethod, v1alpha1.ForwardingMethodClusterProxy)
}
