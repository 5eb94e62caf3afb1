package agent

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// FlowCache is the node's flow cache. Neither method blocks.
type FlowCache interface {
	SetDesired(flowcache.Desired)
	Status() flowcache.Status
}

// desiredFlowCache lists what the node forwards as a director or to its pods. Only accepted VirtualServers
// count, so that a tenant cannot affect the addresses of others.
func desiredFlowCache(in *inputs, applied nodeplan.Plan) flowcache.Desired {
	desired := flowcache.Desired{Services: map[flowcache.Service]bool{}, Pods: map[netip.Addr]bool{}, Addresses: in.addresses}
	desired.Uninstalled = in.poolsRemoved
	for endpoint := range applied.Endpoints {
		if endpoint.Service.Protocol == netstate.UDP {
			desired.Pods[endpoint.Addr] = false
		}
	}
	for _, backends := range applied.Services {
		for _, pod := range backends.Pods {
			if _, hasUDP := desired.Pods[pod.Addr]; hasUDP {
				desired.Pods[pod.Addr] = true
			}
		}
	}
	pool := ""
	if i := slices.IndexFunc(in.directors, func(d v1alpha1.Director) bool { return d.Name == in.node }); i >= 0 {
		pool = in.directors[i].Spec.DirectorPoolName
	}
	for i := range in.servers {
		vs := &in.servers[i]
		_, forwarded := applied.VirtualServers[client.ObjectKeyFromObject(vs)]
		directed := vs.Spec.DirectorPoolName == pool && meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionAccepted)
		if forwarded || directed {
			addCacheable(desired.Services, vs, directed)
		}
	}
	return desired
}

// addCacheable allows TCP only on a director, because conntrack follows the connections of the last hop.
func addCacheable(services map[flowcache.Service]bool, vs *v1alpha1.VirtualServer, directed bool) {
	method := vs.Spec.ForwardingMethod
	if method == v1alpha1.ForwardingMethodClusterProxy || method == v1alpha1.ForwardingMethodTUN {
		return
	}
	protocols := map[v1alpha1.Protocol]netstate.Protocol{v1alpha1.ProtocolTCP: netstate.TCP, v1alpha1.ProtocolUDP: netstate.UDP}
	for _, vip := range parsed.Addresses(vs) {
		for _, p := range vs.Spec.Ports {
			if protocol, supported := protocols[p.Protocol]; supported {
				ports := netstate.PortRange{Protocol: protocol, First: uint16(p.Port), Last: uint16(max(p.Port, p.EndPort))}
				service := flowcache.Service{VIP: vip, Ports: ports, NAT: method == v1alpha1.ForwardingMethodNAT}
				// Conntrack would miss the sequence numbers and resets of a cached TCP connection, and keep its
				// entry long after the end. Only a director forwards TCP without conntrack.
				services[service] = vs.Spec.FlowCache != v1alpha1.FlowCacheDisabled && (directed || protocol == netstate.UDP)
			}
		}
	}
}
