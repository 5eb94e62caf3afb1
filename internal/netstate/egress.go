package netstate

import (
	"net/netip"
	"reflect"
	"slices"
	"time"
)

// SourcePorts is an inclusive range of TCP and UDP ports. The zero value is empty.
type SourcePorts struct {
	First uint16 `json:"first"`
	Last  uint16 `json:"last"`
}

// Len returns the number of ports.
func (p SourcePorts) Len() int {
	if p.First == 0 {
		return 0
	}
	return max(int(p.Last)-int(p.First)+1, 0)
}

// Contains reports whether the range has a port.
func (p SourcePorts) Contains(port uint16) bool {
	return p.Len() > 0 && p.First <= port && port <= p.Last
}

// Intersect returns the ports that both ranges have.
func (p SourcePorts) Intersect(other SourcePorts) SourcePorts {
	both := SourcePorts{max(p.First, other.First), min(p.Last, other.Last)}
	if both.Len() == 0 {
		return SourcePorts{}
	}
	return both
}

// EgressReturn makes a director send the replies for some ports of a VIP to a node. Its JSON keys are part of the
// checkpoint format.
type EgressReturn struct {
	VIP   netip.Addr  `json:"vip"`
	Ports SourcePorts `json:"ports"`
	// Delivery is the node's DeliveryAddress.
	Delivery netip.Addr `json:"delivery"`
}

// AddrRange is an inclusive range of addresses of one family.
type AddrRange struct{ First, Last netip.Addr }

// AddrRanges may overlap.
type AddrRanges []AddrRange

// Contains reports whether any range has an address.
func (rs AddrRanges) Contains(addr netip.Addr) bool {
	return slices.ContainsFunc(rs, func(r AddrRange) bool { return r.First.Compare(addr) <= 0 && addr.Compare(r.Last) <= 0 })
}

// Egress describes how a node translates the connections that its pods open. Without Sources, it has no rules.
type Egress struct {
	// Sources is keyed by VIP, and Pods maps the address of each selected pod to its VIP.
	Sources map[netip.Addr]EgressSource
	Pods    map[netip.Addr]netip.Addr
	// Finishing is like Pods for those that are no longer selected. They keep their TCP connections.
	Finishing map[netip.Addr]netip.Addr
	// Internal are the sorted addresses of nodes, VIPs and the API server. Connections to them are not translated.
	Internal    []netip.Addr
	PodNetworks AddrRanges
	// Until GateUntil, the node drops external connections from those PodNetworks addresses that are not in Known.
	// One of them may belong to a selected pod.
	GateUntil time.Time
	Known     []netip.Addr
	// Incomplete means that such a pod may have connections from the time of the previous agent.
	Incomplete bool
}

// Equal reports whether both have the same rules.
func (e Egress) Equal(other Egress) bool { return reflect.DeepEqual(e, other) }

// Applies reports whether a VIP's pods connect to a server from that VIP.
func (e Egress) Applies(vip, server netip.Addr) bool {
	_, internal := slices.BinarySearchFunc(e.Internal, server, netip.Addr.Compare)
	return !internal && !e.Sources[vip].Except.Contains(server)
}

// EgressSource is the translation to one VIP.
type EgressSource struct {
	// Ports are the node's own. Without any, the node drops new connections.
	Ports SourcePorts
	// Former are the rest of its range, which served ports separate from Ports. Only older connections use them.
	Former []SourcePorts
	// Except are the servers that do not see the VIP.
	Except AddrRanges
	// Served take precedence over Ports for UDP.
	Served []ServedPorts
	// Mark routes packets through the VIP's network: see ReplyMark. It is 0 if they need none.
	Mark uint32
}

// ServedPorts translates the ports on which a pod listens to those of the VIP. Replies return through IPVS.
type ServedPorts struct{ Pod, VIP SourcePorts }

// Owns reports whether the replies to a port return to the node.
func (s EgressSource) Owns(port uint16) bool {
	return s.Ports.Contains(port) || slices.ContainsFunc(s.Former, func(p SourcePorts) bool { return p.Contains(port) })
}

// ServedFrom returns the served ports to which a pod's UDP port is translated, if there are any.
func (s EgressSource) ServedFrom(port uint16) (_ SourcePorts, found bool) {
	for _, served := range s.Served {
		if served.Pod.Contains(port) {
			return served.VIP, true
		}
	}
	return SourcePorts{}, false
}

// EgressUsage describes a node's connections from one VIP.
type EgressUsage struct {
	// Busiest is the largest number of source ports in use for one protocol, server and port.
	Busiest int
	// Connections has those of TCP.
	Connections map[EgressConnection]Present
}

// EgressConnection is a TCP connection from a VIP, or an attempt.
type EgressConnection struct {
	Server   netip.AddrPort
	Port     uint16
	Answered bool
}

// PodConnections describes the open TCP connections of a selected or finishing pod.
type PodConnections struct {
	// WithoutVIP counts those that a selected pod opened before it had the VIP.
	WithoutVIP int
	// Finished means that a finishing pod has none from the VIP.
	Finished bool
}
