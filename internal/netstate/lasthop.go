package netstate

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// LastHop is what a node does with packets that a director sends it for its pods: they
// arrive with the VIP as destination, and go on to one of the pods.
type LastHop struct {
	// Delivered are the services that any node gives to its pods, by their unmarked keys. What
	// arrives for one of them that has no pod here is kept from going back to the director.
	Delivered map[ServiceKey]Present
	// Services are those of them with a pod here.
	Services map[ServiceKey]Backends
	// Tunneled are the VIPs whose packets come through a tunnel, since a router is between the
	// directors and the node. Each has the length of the largest TCP segment that a tunnel
	// takes in one piece.
	Tunneled map[netip.Addr]uint16
	// Returning are, in order, the interfaces by which answers leave that have ReplyMark: those
	// to what came in by one of them get it.
	Returning []string
	// Bridged are, in order, the node's pods on the directors' network. Their packets arrive on the
	// same interface as those from directors, so only the source address identifies them.
	Bridged []netip.Addr
}

// ReplyMark is the bit of a packet's mark, and of a connection's, that says so. kube-proxy uses
// 0x4000 and 0x8000, Calico 0xffff0000 and Cilium 0x0f00.
const ReplyMark = 0x1000

// Backends are the pods that serve one service on one node.
type Backends struct {
	// Pods are in order, none twice, and at least one.
	Pods []Backend
	// Failed are, in order, those whose open connections end. They may be among Pods if there
	// is no other.
	Failed []netip.Addr
	// Masqueraded are, in order, the pods that see the node's address instead of the client's,
	// because their replies would otherwise bypass the node.
	Masqueraded []netip.Addr
	// Diverted means that Pods get only the connections that directors still send. The node's own
	// pods and processes connect to Remote, or through the directors if Remote is empty.
	Diverted bool
	Remote   []Backend
	// Persistence is how long a client keeps its pod after its last new connection; 0 disables
	// that. The first PersistencePrefix bits of its address identify a client.
	Persistence       time.Duration
	PersistencePrefix uint8
	// Refused are, in order, clients that get no new connection.
	Refused []Clients
}

// Backend is a pod that new connections go to.
type Backend struct {
	Addr netip.Addr
	Port uint16
	// Weight is its share of new connections relative to the others', from 1.
	Weight uint32
}

// Compare orders backends by address and port.
func (b Backend) Compare(other Backend) int {
	return cmp.Or(b.Addr.Compare(other.Addr), cmp.Compare(b.Port, other.Port))
}

// Preferred returns the backends that flows of the node's own clients may keep using.
func (b Backends) Preferred() []Backend {
	if b.Diverted {
		return b.Remote
	}
	return b.Pods
}

// Equal says whether two nodes do the same.
func (h LastHop) Equal(other LastHop) bool {
	return maps.Equal(h.Delivered, other.Delivered) && maps.EqualFunc(h.Services, other.Services, Backends.Equal) &&
		maps.Equal(h.Tunneled, other.Tunneled) && slices.Equal(h.Returning, other.Returning) && slices.Equal(h.Bridged, other.Bridged)
}

// Equal says whether connections are given to the same pods in the same way.
func (b Backends) Equal(other Backends) bool {
	return b.Persistence == other.Persistence && b.PersistencePrefix == other.PersistencePrefix &&
		b.Diverted == other.Diverted && slices.Equal(b.Remote, other.Remote) && slices.Equal(b.Masqueraded, other.Masqueraded) &&
		slices.Equal(b.Pods, other.Pods) && slices.Equal(b.Failed, other.Failed) && slices.Equal(b.Refused, other.Refused)
}

// The pair of virtual interfaces by which a director sends to pods of its own node: what
// leaves by OwnPodsLink comes in again by OwnPodsEnd, as if another director had sent it.
// Node address autodetection of CNIs skips names of that pattern.
const (
	OwnPodsLink = "veth-lvs0"
	OwnPodsEnd  = "veth-lvs1"
)
