package plan

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// forwarding is what a forwarding method does to packets, and what it needs of real
// servers. A new method is one more value of it.
type forwarding struct {
	// name is the API's, method the kernel's.
	name   v1alpha1.ForwardingMethod
	method netstate.Method
	// changesPorts says that a real server may listen on another port than the one that
	// clients connect to.
	changesPorts bool
	// adjacent says that the director sends to the real server's MAC address, so that
	// there must be no gateway between them.
	adjacent bool
	// keepsVIP says that packets arrive with the VIP as their destination, so that the real
	// server must have it.
	keepsVIP bool
	// byNode says that the director sends to the node that has the pod.
	byNode bool
}

var (
	directRouting = forwarding{name: v1alpha1.ForwardingMethodDR, method: netstate.DR, adjacent: true, keepsVIP: true}
	throughNode   = forwarding{name: v1alpha1.ForwardingMethodNode, method: netstate.DR, changesPorts: true, byNode: true}
	// throughTunnel is throughNode where a router is between the directors and the node.
	throughTunnel = forwarding{name: v1alpha1.ForwardingMethodNode, method: netstate.TUN, changesPorts: true, byNode: true}
)

// isMethod says whether the API knows a method. None is one too: each server is reached as
// it can be.
func isMethod(method v1alpha1.ForwardingMethod) bool {
	return slices.Contains([]v1alpha1.ForwardingMethod{"", directRouting.name, throughNode.name, v1alpha1.ForwardingMethodClusterProxy}, method)
}

// readForwarding reads the method, and what does not go with it.
func readForwarding(c *claim, spec *v1alpha1.VirtualServerSpec) error {
	c.method, c.proxiesInternal = spec.ForwardingMethod, spec.InternalClients == v1alpha1.InternalClientsClusterProxy
	switch {
	case !isMethod(c.method):
		return fmt.Errorf("unknown forwarding method %q", c.method)
	case c.method == v1alpha1.ForwardingMethodDR && c.changesPorts():
		return fmt.Errorf("a port has another targetPort, which %s does not change", c.method)
	case c.method == v1alpha1.ForwardingMethodNode && c.choosesServers():
		return fmt.Errorf("scheduler %s chooses single servers, and with %s a director chooses nodes", c.service.Scheduler, c.method)
	case c.proxied() && (spec.ServiceName == "" || len(spec.RealServers) > 0 || spec.PodSelector != nil):
		return fmt.Errorf("with %s a Service alone says who answers", c.method)
	default:
		return nil
	}
}

// proxied says that directors leave connections to the cluster's own proxy, and have no real servers.
func (c *claim) proxied() bool { return c.method == v1alpha1.ForwardingMethodClusterProxy }

// changesPorts says whether pods listen on another port than clients connect to, by the
// spec alone.
func (c *claim) changesPorts() bool {
	return slices.ContainsFunc(c.ports, func(p port) bool { return p.target != 0 && p.target != p.number || p.targetName != "" })
}

// choosesServers says whether the scheduler goes by single servers: by their order or by
// how much one of them can take.
func (c *claim) choosesServers() bool {
	return slices.Contains([]string{"dh", "fo", "ovf"}, c.service.Scheduler)
}

// toPod returns the forwarding method for one address of a pod. Directors and the pod's agent
// must get the same result. Ports are those of the pod's EndpointSlices, if any.
//
// A pod on the directors' network prefers direct routing, because its replies can bypass the
// node, which then cannot reverse the DNAT.
func (s *Snapshot) toPod(c *claim, pod *Pod, addr netip.Addr, ports [][]EndpointPort) forwarding {
	switch {
	case c.method == v1alpha1.ForwardingMethodNode:
		return throughNode
	case c.method == v1alpha1.ForwardingMethodDR || len(s.Segment) == 0 || c.choosesServers():
		return directRouting
	case !s.onSegment(addr), pod.HostNetwork && c.changesPorts(), s.needsDNAT(c, pod, ports):
		return throughNode
	default:
		return directRouting
	}
}

// onSegment says whether an address is of a network of the directors' segment.
func (s *Snapshot) onSegment(addr netip.Addr) bool {
	return slices.ContainsFunc(s.Segment, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// wayOut says, for people, how a pod would be reached that direct routing does not reach.
func (c *claim) wayOut() string {
	if c.choosesServers() {
		return fmt.Sprintf("; with another scheduler than %s it could be reached through its node", c.service.Scheduler)
	}
	return "; forwardingMethod Node reaches it through its node"
}
