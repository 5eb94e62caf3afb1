package parsed

import (
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
)

func readForwarding(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	hosts, ok := forwarding.ForHosts(spec.ForwardingMethod)
	vs.Method = spec.ForwardingMethod
	vs.HostMethod = hosts
	vs.ProxiesInternal = spec.InternalClients == v1alpha1.InternalClientsClusterProxy
	if hosts == forwarding.NAT && spec.NAT != nil && spec.NAT.ClientAddress == v1alpha1.ClientAddressMasqueraded {
		vs.HostMethod = forwarding.MasqueradedNAT
	}
	switch {
	case !ok:
		return fmt.Errorf("unknown forwarding method %q", vs.Method)
	case vs.Proxied() && vs.HasFixedPorts():
		return fmt.Errorf("forwarding method %s does not support endPort or persistence.scope", vs.Method)
	case vs.Method == hosts.Name && !hosts.ChangesPorts && vs.RemapsPorts():
		return fmt.Errorf("forwarding method %s cannot change ports; remove targetPort or use forwardingMethod Node", vs.Method)
	case vs.Method == v1alpha1.ForwardingMethodNode && vs.ChoosesServers():
		return fmt.Errorf("scheduler %s chooses individual servers, but with forwarding method %s directors choose nodes; use another scheduler", vs.Service.Scheduler, vs.Method)
	case vs.Proxied() && (spec.ServiceName == "" || len(spec.RealServers) > 0 || spec.PodSelector != nil):
		return fmt.Errorf("forwarding method %s requires serviceName, and does not allow realServers or podSelector", vs.Method)
	default:
		return nil
	}
}

// Proxied reports whether directors leave connections to the cluster's service proxy.
func (vs *VirtualServer) Proxied() bool { return vs.Method == v1alpha1.ForwardingMethodClusterProxy }

// RemapsPorts reports whether the spec gives any port a different targetPort.
func (vs *VirtualServer) RemapsPorts() bool { return slices.ContainsFunc(vs.Ports, Port.Remapped) }

// Remapped reports whether the targetPort is a name or a different number.
func (p Port) Remapped() bool { return p.Target != 0 && p.Target != p.Number || p.TargetName != "" }

// ChoosesServers reports whether the scheduler depends on the order or capacity of individual
// servers, so that a node cannot stand in for its pods.
func (vs *VirtualServer) ChoosesServers() bool {
	return slices.Contains([]string{"dh", "fo", "ovf"}, vs.Service.Scheduler)
}
