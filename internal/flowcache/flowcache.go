// Package flowcache defines the desired and the observed state of a node's flow cache: eBPF programs that
// repeat for one second what the kernel did with an earlier packet of a flow.
//
// Start with package reconciler, which runs in the agent. It loads package program, attaches it with
// package tcfilter, and publishes its counters with package hits. See docs/dev/design-flow-cache.md.
package flowcache

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Service is a port or a range of ports of a VIP.
type Service struct {
	VIP   netip.Addr
	Ports netstate.PortRange
	// NAT means that IPVS translates the packets, and not the node's rules for its pods.
	NAT bool
}

// Target returns the first port.
func (s Service) Target() telemetry.Target {
	return telemetry.Target{VIP: s.VIP, Port: s.Ports.First, Protocol: s.Ports.Protocol.String()}
}

// Desired is the desired state of a node's cache.
type Desired struct {
	// Services are all that the node forwards. The value is true for those whose flows may be cached.
	Services map[Service]bool
	// Pods maps each address of a pod with a UDP port behind the node to whether it gets new connections.
	Pods map[netip.Addr]bool
	// Addresses are the node's own.
	Addresses []netip.Prefix
	// Uninstalled means that no pool is left, so the qdiscs must go too.
	Uninstalled bool
}

// Caches reports whether any service with the protocol may be cached.
func (d Desired) Caches(protocol netstate.Protocol) bool {
	for service, cached := range d.Services {
		if cached && service.Ports.Protocol == protocol {
			return true
		}
	}
	return false
}

// The default and the range for the number of flows that a cache holds.
const (
	DefaultFlows = 1 << 16
	MinFlows     = 1 << 10
	MaxFlows     = 1 << 24
)

// Memory estimates the bytes that the kernel charges to the process for a cache. cpus is the number of possible CPUs.
func Memory(flows uint32, cpus int) int64 {
	const fixed, perFlow, perCPU = 2 << 20, 232, 64 << 10
	return fixed + perFlow*int64(flows) + perCPU*int64(cpus)
}

// Status is the observed state of a node's cache. The zero value means that none is needed.
type Status struct {
	// Reason is that of v1alpha1.ConditionFlowCache.
	Reason  string
	Message string
}
