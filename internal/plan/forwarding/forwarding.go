// Package forwarding describes each forwarding method as a value, so that the planner tests
// properties instead of method names. To add a method, define its Method and list it in hostMethods.
package forwarding

import (
	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Method describes what a forwarding method does to packets and requires of real servers.
type Method struct {
	// Name is the method in the API, and Kernel the method in IPVS.
	Name   v1alpha1.ForwardingMethod
	Kernel netstate.Method
	// ChangesPorts means that a real server may listen on a different port than clients use.
	ChangesPorts bool
	// Adjacent means that the director sends to the real server's MAC address, so no gateway may be
	// between them.
	Adjacent bool
	// KeepsVIP means that packets arrive addressed to the VIP, so the real server must have it.
	KeepsVIP bool
	// ViaNode means that the director sends to the pod's node, which applies DNAT.
	ViaNode bool
	// HostsOnly means that neither a pod nor a director can be a real server.
	HostsOnly bool
	// NeedsGateway means that the real server replies through one of the pool's gateways.
	NeedsGateway bool
	// Masquerades means that the real server sees the director's address.
	Masquerades bool
}

var (
	// Direct sends the unmodified packet to the real server.
	Direct = Method{Name: v1alpha1.ForwardingMethodDR, Kernel: netstate.DR, Adjacent: true, KeepsVIP: true}
	// Node reaches a pod through a node on the directors' network.
	Node = Method{Name: v1alpha1.ForwardingMethodNode, Kernel: netstate.DR, ChangesPorts: true, ViaNode: true}
	// NodeTunnel reaches a pod through a node behind a router.
	NodeTunnel = Method{Name: v1alpha1.ForwardingMethodNode, Kernel: netstate.TUN, ChangesPorts: true, ViaNode: true}
	// NAT translates the destination.
	NAT = Method{Name: v1alpha1.ForwardingMethodNAT, Kernel: netstate.NAT, ChangesPorts: true, HostsOnly: true, NeedsGateway: true}
	// MasqueradedNAT translates the destination and the source.
	MasqueradedNAT = Method{Name: v1alpha1.ForwardingMethodNAT, Kernel: netstate.NAT, ChangesPorts: true, HostsOnly: true, Masquerades: true}
	// Tunnel encapsulates the unmodified packet.
	Tunnel = Method{Name: v1alpha1.ForwardingMethodTUN, Kernel: netstate.TUN, KeepsVIP: true, HostsOnly: true}
)

// hostMethods has an entry for each value of spec.forwardingMethod. The empty value and Node
// affect only pods.
var hostMethods = map[v1alpha1.ForwardingMethod]Method{
	"":                                    Direct,
	v1alpha1.ForwardingMethodDR:           Direct,
	v1alpha1.ForwardingMethodNode:         Direct,
	v1alpha1.ForwardingMethodClusterProxy: Direct,
	v1alpha1.ForwardingMethodNAT:          NAT,
	v1alpha1.ForwardingMethodTUN:          Tunnel,
}

// ForHosts returns how a VirtualServer with the given spec.forwardingMethod reaches real servers
// that are not pods. It returns false for an unknown method.
func ForHosts(name v1alpha1.ForwardingMethod) (Method, bool) {
	method, ok := hostMethods[name]
	return method, ok
}
