// Package forwarding decides whether the directors or the cluster's service proxy forward an address of a Service,
// and which of them handles the clients inside the cluster. Start with Decide.
package forwarding

import (
	"cmp"
	"fmt"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Mode is a value of --internal-clients. It is not the API's type, because no VirtualServer may have Auto.
type Mode string

// Values of Mode. The zero value means Directors.
const (
	Directors    Mode = "Directors"
	ClusterProxy Mode = "ClusterProxy"
	Auto         Mode = "Auto"
)

// Valid reports whether the mode is one of the constants.
func (m Mode) Valid() bool { return m == Directors || m == ClusterProxy || m == Auto }

// Inputs are all that the decision about one address depends on.
type Inputs struct {
	// DefaultMethod and Mode are the manager's options.
	DefaultMethod v1alpha1.ForwardingMethod
	Mode          Mode

	// CiliumProblem is why Cilium's settings keep nodes from forwarding, or empty.
	CiliumProblem       string
	CiliumReplacesProxy bool
	// ProxyUsesRules means that kube-proxy runs, and not in ipvs mode, in which all nodes would answer ARP for the VIP.
	ProxyUsesRules bool
	// Guarded means that the address's pool has the guard, which keeps external clients away from kube-proxy.
	Guarded bool

	// Method is the method that the Service requests, or empty.
	Method v1alpha1.ForwardingMethod
	// Local means that the Service has externalTrafficPolicy Local.
	Local bool
	// SourceRanges, Egress and Balancing are set if the Service has these settings.
	SourceRanges, Egress, Balancing bool
	// NonPod is an endpoint of the Service that is not a pod in its namespace, or empty.
	NonPod string

	// Stored is the address's VirtualServer, with both declared and edited settings. It is nil for a new address.
	Stored *v1alpha1.VirtualServer
}

// Decision is the result of Decide.
type Decision struct {
	// Method and InternalClients are the values for the VirtualServer's spec.
	Method          v1alpha1.ForwardingMethod
	InternalClients v1alpha1.InternalClients
	// Reason is why Method is ClusterProxy, or else why it is not although that is the default. Otherwise it is empty.
	Reason string
	// Record is the value that Annotation must get, or empty.
	Record string
}

// Decide returns who forwards an address. A change of the result can end open connections.
func Decide(in Inputs) Decision {
	if why := in.whyProxied(); why != "" {
		return Decision{Method: v1alpha1.ForwardingMethodClusterProxy, Reason: why}
	}
	d := Decision{Method: in.Method}
	if in.Method == "" && in.DefaultMethod == v1alpha1.ForwardingMethodClusterProxy {
		if d.Reason = in.whyDirectors(); d.Reason == "" {
			return Decision{Method: v1alpha1.ForwardingMethodClusterProxy, Reason: "services.forwardingMethod is ClusterProxy"}
		}
	}
	var proxy bool
	if proxy, d.Record = in.proxiesInternalClients(); proxy {
		d.InternalClients = v1alpha1.InternalClientsClusterProxy
		if in.Mode == ClusterProxy && !in.Local {
			// kube-proxy would divert a directly routed packet that passes a node's bridge to any pod.
			d.Method = v1alpha1.ForwardingMethodNode
		}
	}
	return d
}

// whyProxied returns why all connections must be left to the cluster's service proxy, whatever the default method
// is, or "". Nodes can forward connections only to pods whose replies they see.
func (in Inputs) whyProxied() string {
	switch {
	case in.Method == v1alpha1.ForwardingMethodClusterProxy:
		return "an annotation of the Service requests it"
	case in.Method != "":
		return ""
	case in.CiliumProblem != "":
		return in.CiliumProblem
	case in.Mode == ClusterProxy && in.CiliumReplacesProxy && !in.Local: // A Local Service would stop working.
		return "services.internalClients is ClusterProxy, and Cilium cannot handle only the clients inside the cluster"
	case in.NonPod != "":
		return fmt.Sprintf("its endpoint %s is not a pod in its namespace", in.NonPod)
	default:
		return ""
	}
}

// whyDirectors returns why the directors must forward although the default method is ClusterProxy, or "".
// Port ranges are no reason, because the manager chose them and can list the ports instead.
func (in Inputs) whyDirectors() string {
	switch {
	case in.Local:
		return "the Service has externalTrafficPolicy Local"
	case in.Egress:
		return "the Service has the annotation " + v1alpha1.AnnotationEgress
	case in.Balancing:
		return "the Service has the annotation " + v1alpha1.AnnotationBalancing
	case in.Stored != nil && DirectorSetting(&in.Stored.Spec) != "":
		return fmt.Sprintf("VirtualServer %s sets %s", in.Stored.Name, DirectorSetting(&in.Stored.Spec))
	default:
		return ""
	}
}

// proxiesInternalClients reports whether kube-proxy handles the internal clients of an address that the directors
// forward, and returns Decision.Record.
func (in Inputs) proxiesInternalClients() (proxy bool, record string) {
	stored := in.Stored
	switch {
	case !in.ProxyUsesRules || in.CiliumReplacesProxy || !in.Guarded:
		return false, ""
	case in.Mode == ClusterProxy: // Network policies must see a connection from pod to pod.
		return in.Method != v1alpha1.ForwardingMethodDR, ""
	case in.Method != "" || in.SourceRanges: // With source ranges, kube-proxy drops the packets that directors relay after a takeover.
		return false, ""
	case in.Local && stored == nil: // Only the first write shows which declared settings are accepted.
		return !in.Balancing, ""
	case in.Local:
		// Local promises to preserve a client pod's address, which its network plugin masquerades on the way to a
		// director. But kube-proxy would use ready pods that fail the checks, and admit denied clients.
		return len(stored.Spec.HealthChecks)+len(stored.Spec.DeniedSources) == 0, ""
	case in.Mode != Auto:
		return false, ""
	case stored == nil: // The directors come first, so that consecutive ports can become ranges.
		return false, ""
	case DirectorSetting(&stored.Spec) != "" || hasRanges(&stored.Spec):
		return false, ""
	}
	record = cmp.Or(stored.Annotations[Annotation], whyPodsNeedDirectors(stored))
	return record == "", record
}
