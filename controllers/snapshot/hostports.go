package snapshot

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// The CNI plugin portmap translates a host port for every local destination, and a VIP is a local address of each director.
// In iptables mode, kube-proxy's rules precede portmap's. In nftables mode, the two have the same priority, and portmap's
// usually run first. A director in that mode must therefore not leave such a port to kube-proxy.

// hostPort is a port that portmap translates to a pod.
type hostPort struct {
	netstate.ServicePort
	// addr is the zero Addr for all addresses, and unspecified for all of one family.
	addr netip.Addr
}

func (p hostPort) covers(vip netip.Addr) bool {
	coversFamily := p.addr.IsUnspecified() && p.addr.Is4() == vip.Is4()
	return !p.addr.IsValid() || p.addr == vip || coversFamily
}

// isMapped reports whether a port is a host port that needs translation.
func isMapped(pod *corev1.Pod, port *corev1.ContainerPort) bool {
	return port.HostPort != 0 && !pod.Spec.HostNetwork
}

// hostPortsOf accepts nil. It includes the ports of a pod that has not started, so that the director is ready before portmap.
func hostPortsOf(pod *corev1.Pod) (ports []hostPort) {
	if pod == nil || pod.Spec.NodeName == "" || pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed {
		return nil
	}
	for i := range pod.Spec.Containers {
		for _, port := range pod.Spec.Containers[i].Ports {
			if !isMapped(pod, &port) {
				continue
			}
			addr, _ := netip.ParseAddr(port.HostIP)
			for _, p := range planPorts([]discoveryv1.EndpointPort{{Protocol: &port.Protocol, Port: &port.HostPort}}) {
				ports = append(ports, hostPort{netstate.ServicePort{Protocol: p.Protocol, Number: p.Number}, addr})
			}
		}
	}
	return ports
}

func indexHostPortNode(object client.Object) []string {
	if pod, ok := object.(*corev1.Pod); ok && len(hostPortsOf(pod)) > 0 {
		return []string{pod.Spec.NodeName}
	}
	return nil
}

func proxiesInternalClients(vs *v1alpha1.VirtualServer) bool {
	return vs.Spec.InternalClients == v1alpha1.InternalClientsClusterProxy
}

// portmapIsFirst reports whether a node has a director, and host ports precede kube-proxy's rules there.
func (n *NodeStore) portmapIsFirst(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.directors[node].portmapIsFirst
}

// addHostPortsTo sets the HostPorts of a snapshot for the director of a node.
func (c *Cluster) addHostPortsTo(ctx context.Context, s *plan.Snapshot, node string) error {
	proxied := slices.ContainsFunc(s.VirtualServers, func(vs v1alpha1.VirtualServer) bool { return proxiesInternalClients(&vs) })
	if !proxied || !c.Nodes.portmapIsFirst(node) || c.Workloads.missing(Pods) != 0 {
		return nil
	}
	var pods corev1.PodList
	if err := c.Workloads.reader.List(ctx, &pods, client.MatchingFields{hostPortNodeIndex: node}); err != nil {
		return fmt.Errorf("listing the pods with host ports: %w", err)
	}
	for i := range pods.Items {
		for _, port := range hostPortsOf(&pods.Items[i]) {
			if port.covers(s.Key.Addr) {
				s.LocalNode.HostPorts = append(s.LocalNode.HostPorts, port.ServicePort)
			}
		}
	}
	return nil
}

// addForHostPorts adds the keys that depend on the host ports of a pod. Either version may be nil.
func (c *Cluster) addForHostPorts(keys Keys, before, after *corev1.Pod) {
	old, current := hostPortsOf(before), hostPortsOf(after)
	// A pod can replace one of the same name on another node while the watch is interrupted.
	moved := before != nil && after != nil && before.Spec.NodeName != after.Spec.NodeName
	if slices.Equal(old, current) && !moved {
		return
	}
	if len(old) > 0 && c.Nodes.portmapIsFirst(before.Spec.NodeName) {
		c.Servers.addForHostPorts(keys, old)
	}
	if len(current) > 0 && c.Nodes.portmapIsFirst(after.Spec.NodeName) {
		c.Servers.addForHostPorts(keys, current)
	}
}

func (x *ServerIndex) addForHostPorts(keys Keys, ports []hostPort) {
	isHostPort := func(p v1alpha1.Port) bool {
		return slices.ContainsFunc(ports, func(h hostPort) bool { return p.Port <= int32(h.Number) && int32(h.Number) <= max(p.Port, p.EndPort) })
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.byName {
		if proxiesInternalClients(e.vs) && slices.ContainsFunc(e.vs.Spec.Ports, isHostPort) {
			keys.add(keysOf(e.vs)...)
		}
	}
}
