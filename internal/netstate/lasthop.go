package netstate

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// LastHop describes how a node forwards packets that arrive for a VIP to its own pods.
type LastHop struct {
	// Delivered are the unmarked keys of the services that any node forwards to pods. A packet for
	// one without a local pod must not be routed back to the director.
	Delivered map[ServiceKey]Present
	// Services are the delivered services that have a local pod.
	Services map[ServiceKey]Backends
	// Ports describes the delivered services with several ports. No two services share a port.
	Ports ServicePorts
	// Tunneled maps the VIPs that arrive through a tunnel, because the node is behind a router, to
	// their TCP MSS.
	Tunneled map[netip.Addr]uint16
	// Returning are the interfaces whose connections get ReplyMark, so that replies leave on
	// the same interface. Those with an address of the node come first.
	Returning []string
	// Uplinks are the sorted interfaces on the directors' networks.
	Uplinks []string
	// Bridged are the sorted addresses of local pods on the directors' network. Their packets
	// arrive on the same interface as those from directors, so only the source address identifies
	// them.
	Bridged []netip.Addr
	// Vacated has the sorted addresses of each service's deleted pods. Their connections end, because another pod
	// may get the address. No rule depends on it, so Equal ignores it.
	Vacated map[ServiceKey][]netip.Addr
	// Remote has the UDP endpoints of other nodes that may keep their flows, by VIP. It has a key for each existing VIP that
	// is delivered or has diverted flows. Equal ignores it too.
	Remote map[netip.Addr][]Endpoints
	// Own are the node's addresses. Equal ignores them.
	Own []netip.Addr
	// Retained are the single ports without a local pod for which local clients still have diverted flows. The table's
	// writer finds them in conntrack.
	Retained map[ServiceKey]Present
	Egress   Egress
}

// Endpoints are all combinations of some addresses and ports.
type Endpoints struct {
	Addrs []netip.Addr
	Ports []uint16
}

// Contain reports whether they include an endpoint.
func (e Endpoints) Contain(endpoint netip.AddrPort) bool {
	return slices.Contains(e.Ports, endpoint.Port()) && slices.Contains(e.Addrs, endpoint.Addr())
}

// Empty reports whether the node needs no rules.
func (h LastHop) Empty() bool {
	return len(h.Delivered)+len(h.Services)+len(h.Retained)+len(h.Egress.Sources) == 0
}

// ServicePorts holds the ports of the services that have more than one.
type ServicePorts map[ServiceKey][]PortRange

// Of returns the ports of any service.
func (p ServicePorts) Of(service ServiceKey) []PortRange {
	if ports := p[service]; len(ports) > 0 {
		return ports
	}
	return []PortRange{{service.Protocol, service.Port, service.Port}}
}

// Set replaces the ports of a service. An empty list leaves it with the single port of its key.
func (p ServicePorts) Set(service ServiceKey, ports []PortRange) {
	if len(ports) == 0 {
		delete(p, service)
	} else {
		p[service] = ports
	}
}

// HasRanges reports whether any service has a range of ports.
func (p ServicePorts) HasRanges() bool {
	for _, ports := range p {
		if slices.ContainsFunc(ports, func(r PortRange) bool { return r.First != r.Last }) {
			return true
		}
	}
	return false
}

// ReplyMark is the packet and connection mark bit that selects the return route. kube-proxy uses
// 0x4000 and 0x8000, Calico 0xffff0000 and Cilium 0x0f00.
const ReplyMark = 0x1000

// MasqueradeMark is the connection mark bit that distinguishes the last hop's connections to Backends.Remote, Masqueraded
// and Bypasses from kube-proxy's. Matching the original destination would also work, but the library encodes that
// match in a form that crashes the nft command.
const MasqueradeMark = 0x2000

// Backends are the pods of one service on one node.
type Backends struct {
	// Pods is sorted, has no duplicates and is not empty.
	Pods []Backend
	// Failed are the sorted pods whose open connections are reset. They may also be in Pods if
	// there is no alternative.
	Failed []netip.Addr
	// Closed means that new connections are dropped instead of reaching Pods.
	Closed bool
	// Finishing are the terminating pods that keep their UDP flows. No rule depends on them, so Equal ignores them.
	Finishing []Backend
	// Unused are the service's pods that are not in Pods, such as drained ones. They may have open connections. Equal ignores them too.
	Unused []netip.Addr
	// Masqueraded are the sorted pods that see the node's address instead of the client's, because
	// their replies would otherwise bypass the node.
	Masqueraded []netip.Addr
	// Bypasses are sorted. They do the same for some clients of other pods.
	Bypasses []Bypass
	// Diverted means that Pods get only the connections that directors still send. The node's own
	// pods and processes connect to Remote, or through the directors if Remote is empty.
	Diverted bool
	Remote   []Backend
	// LeftToProxy means that they use kube-proxy instead of the directors.
	LeftToProxy bool
	// Persistence is how long a client keeps its pod after its last new connection; 0 disables
	// that. The first PersistencePrefix bits of its address identify a client.
	Persistence       time.Duration
	PersistencePrefix uint8
	// Refused are the sorted ranges of clients that get no new connection.
	Refused []ClientRange
	// Stateless means that directors schedule unknown connections instead of relaying them.
	Stateless bool
	// Node means that the only backend is the node itself. Its NodePorts and host ports then apply.
	Node bool
	// OwnReplyMark is the mark for connections that arrive on OwnPodsEnd: the one that they would get if another
	// director had sent them. It is 0 if their replies need none.
	OwnReplyMark uint32
	// VIPReplyMark replaces it, and applies to connections from any interface, if the VIP's network is unnumbered and has a
	// return route. Directors cannot send to the node on that network.
	VIPReplyMark uint32
}

// Bypass describes the clients that a pod would answer on a second interface, where the node cannot translate the replies.
// The node therefore translates the source of their connections.
type Bypass struct {
	Pod     netip.Addr
	Clients netip.Prefix
	// Source replaces their addresses. If it is the zero Addr, they are masqueraded.
	Source netip.Addr
}

// Compare orders bypasses by pod, then clients, then source.
func (b Bypass) Compare(other Bypass) int {
	return cmp.Or(b.Pod.Compare(other.Pod), b.Clients.Compare(other.Clients), b.Source.Compare(other.Source))
}

// Backend is a pod that receives new connections.
type Backend struct {
	Addr netip.Addr
	// Port is 0 in a service with several ports. Connections then keep their port.
	Port uint16
	// Weight is its relative share of new connections, at least 1.
	Weight uint32
}

// Compare orders backends by address and port.
func (b Backend) Compare(other Backend) int {
	return cmp.Or(b.Addr.Compare(other.Addr), cmp.Compare(b.Port, other.Port))
}

// Preferred returns the backends that get the new flows of the node's own clients.
func (b Backends) Preferred() []Backend {
	if b.Diverted {
		return b.Remote
	}
	return b.Pods
}

// Equal reports whether two configurations are the same.
func (h LastHop) Equal(other LastHop) bool {
	return maps.Equal(h.Delivered, other.Delivered) && maps.EqualFunc(h.Services, other.Services, Backends.Equal) &&
		maps.EqualFunc(h.Ports, other.Ports, slices.Equal) && slices.Equal(h.Uplinks, other.Uplinks) && h.Egress.Equal(other.Egress) &&
		maps.Equal(h.Tunneled, other.Tunneled) && slices.Equal(h.Returning, other.Returning) && slices.Equal(h.Bridged, other.Bridged) &&
		maps.Equal(h.Retained, other.Retained)
}

// Equal reports whether both have the same pods and settings.
func (b Backends) Equal(other Backends) bool {
	return b.Persistence == other.Persistence && b.PersistencePrefix == other.PersistencePrefix && b.Stateless == other.Stateless &&
		b.Diverted == other.Diverted && slices.Equal(b.Remote, other.Remote) && slices.Equal(b.Masqueraded, other.Masqueraded) &&
		slices.Equal(b.Pods, other.Pods) && slices.Equal(b.Failed, other.Failed) && slices.Equal(b.Refused, other.Refused) &&
		b.Node == other.Node && b.LeftToProxy == other.LeftToProxy && b.OwnReplyMark == other.OwnReplyMark &&
		slices.Equal(b.Bypasses, other.Bypasses) && b.Closed == other.Closed && b.VIPReplyMark == other.VIPReplyMark
}

// A director reaches the pods of its own node through a veth pair. Packets sent on OwnPodsLink
// arrive on OwnPodsEnd as if they came from another director. The address autodetection of network
// plugins skips names like these.
const (
	OwnPodsLink = "veth-lvs0"
	OwnPodsEnd  = "veth-lvs1"
)
