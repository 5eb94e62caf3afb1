// Package netstate models what the operator owns in one network namespace: the addresses, IPVS
// services and destinations, and guard entries of each VIP. It does no I/O. Start with State, and
// with Diff, which returns the operations between two states in a safe order.
package netstate

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"time"
)

// Key identifies the unit of work: everything that belongs to one VIP.
type Key struct {
	Addr netip.Addr
}

// String returns the VIP.
func (k Key) String() string { return k.Addr.String() }

// Compare orders keys by address.
func (k Key) Compare(other Key) int { return k.Addr.Compare(other.Addr) }

// storedKey is a Key in a checkpoint. Mark is always 0, but is part of the released format.
type storedKey struct {
	Addr netip.Addr
	Mark uint32
}

// MarshalJSON implements json.Marshaler.
func (k Key) MarshalJSON() ([]byte, error) { return json.Marshal(storedKey{Addr: k.Addr}) }

// UnmarshalJSON implements json.Unmarshaler.
func (k *Key) UnmarshalJSON(data []byte) error {
	var stored storedKey
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}
	if stored.Mark != 0 {
		return fmt.Errorf("unsupported key with firewall mark %d", stored.Mark)
	}
	k.Addr = stored.Addr
	return nil
}

// Protocol is an IP protocol number that IPVS can schedule.
type Protocol uint8

// The transport protocols of IPVS services, by their IANA numbers.
const (
	TCP  Protocol = 6
	UDP  Protocol = 17
	SCTP Protocol = 132
)

// String returns the protocol's name as the API writes it.
func (p Protocol) String() string {
	switch p {
	case TCP:
		return "TCP"
	case UDP:
		return "UDP"
	case SCTP:
		return "SCTP"
	default:
		return fmt.Sprintf("protocol %d", uint8(p))
	}
}

// Method is how a director forwards a packet to a real server.
type Method uint8

// The forwarding methods, named as in keepalived. The zero Method is invalid.
const (
	DR Method = iota + 1
	TUN
	NAT
)

// String returns the method's name as the API writes it.
func (m Method) String() string {
	switch m {
	case DR:
		return "DR"
	case TUN:
		return "TUN"
	case NAT:
		return "NAT"
	default:
		return fmt.Sprintf("method %d", uint8(m))
	}
}

// AddressKey identifies an address on a link.
type AddressKey struct {
	Link string
	Addr netip.Addr
}

// Address holds the attributes of a VIP, which is always a /32 or /128.
type Address struct {
	// Source is the `src` of the VIP's local route: the source address of the node's own packets to
	// the VIP. It is set only for an IPv4 VIP on DummyLink. Zero keeps the kernel's default.
	Source netip.Addr
}

// ServiceKey identifies an IPVS service.
type ServiceKey struct {
	Key      Key
	Protocol Protocol
	Port     uint16
	// Marked means that IPVS identifies the service by a firewall mark instead of by address,
	// protocol and port. The guard sets the mark on packets that no other director has sent. The
	// marked and the unmarked service are distinct in the kernel.
	Marked bool `json:",omitempty"`
}

// SchedulerFlags are the scheduler-specific bits of a service
// (IP_VS_SVC_F_SCHED1 and IP_VS_SVC_F_SCHED2 of linux/ip_vs.h).
type SchedulerFlags uint32

// Flags of the sh and mh schedulers.
const (
	// Fallback selects another real server if the hashed one is down or full.
	Fallback SchedulerFlags = 0x08
	// Port hashes the source port too.
	Port SchedulerFlags = 0x10
)

// Service holds the attributes of an IPVS service.
type Service struct {
	// Scheduler is the kernel's name, such as rr or wrr.
	Scheduler string
	Flags     SchedulerFlags
	// OnePacket schedules each datagram separately (UDP only).
	OnePacket bool
	// Persistence is how long a client stays with its real server, in whole
	// seconds; 0 is no persistence.
	Persistence time.Duration
	// PersistencePrefix is the number of leading address bits that identify a client: 1-32 or
	// 1-128. Without persistence it is 32 or 128.
	PersistencePrefix uint8
}

// DestinationKey identifies a destination of a service.
type DestinationKey struct {
	Service ServiceKey
	Addr    netip.Addr
	// Port is 0 in a service with several ports. IPVS then keeps the port that the client used.
	Port uint16
}

// Destination holds the attributes of a destination.
type Destination struct {
	Method Method
	// Weight is 0-65535; 0 takes no new connections.
	Weight uint32
	// LastWeight is the weight that an Ordered scheduler keeps using for a destination at weight 0
	// (last_weight in struct ip_vs_dest). It is 0 if unknown or irrelevant. Applying a LastWeight
	// gives the destination that weight for a moment.
	LastWeight uint32
	// Upper is the connection count above which the destination takes no new connections, and Lower
	// the count below which it takes them again; 0 is no limit.
	Upper, Lower uint32
}

// GuardKey identifies an entry of the guard. Without Protocol and Port it covers the VIP, and drops
// packets to ports that have no service. With them it opens a service and exempts it from
// connection tracking, or, if Marked, sets its firewall mark. A marked service has both entries.
type GuardKey struct {
	VIP      netip.Addr
	Protocol Protocol
	Port     uint16
	// EndPort, if not 0, extends the entry to a range of ports. The service of a range is marked,
	// and is named after its first port.
	EndPort uint16
	Marked  bool
	// Refused, if not empty, is a range of clients whose packets to the service are dropped. The
	// ranges of one service do not overlap.
	Refused ClientRange
	// Proxied leaves the service's packets, tracked, to the cluster's proxy. The service also has
	// the entry that opens it.
	Proxied bool
	// Internal is like Proxied, but only for the node's own pods and processes.
	Internal bool
	// Masqueraded gives the packets that IPVS translates the node's own address as their source.
	Masqueraded bool
	// Remote means that this node is not a real server of the marked service, so its packets must
	// not reach a local socket. Unmarked services never have this node as a real server.
	Remote bool
	// Stateful gives the mark of a TCP service only to SYN packets. IPVS still finds the connections
	// that it knows, but cannot adopt others, even in sloppy mode.
	Stateful bool
	// For, if not zero, adds this port to that marked service of the same VIP, so that one service
	// can have any set of ports. Such an entry is Marked, and also opens the port.
	For ServicePort
	// Limit, if not zero, limits the port's new connections. A port has one such entry at most.
	Limit Limit
}

// Limit is a rate of new connections that several ports of a VIP share.
type Limit struct {
	PerSecond uint32
	// PerClient, if not zero, is the rate for each IPv4 address or IPv6 /64.
	PerClient uint32
	// Of is the first of those ports.
	Of ServicePort
}

// ServicePort is a protocol and a port number.
type ServicePort struct {
	Protocol Protocol
	Number   uint16
}

// Present is the value of entries that consist only of a key.
type Present struct{}

// Connections are the IPVS connection counts of a destination. UDP connections count as inactive.
type Connections struct {
	Active, Inactive uint32
}

// State holds the entries of one or more keys. Create it with New.
type State struct {
	Guard        map[GuardKey]Present
	Addresses    map[AddressKey]Address
	Services     map[ServiceKey]Service
	Destinations map[DestinationKey]Destination
}

// New returns an empty state.
func New() State {
	return State{
		Guard:        map[GuardKey]Present{},
		Addresses:    map[AddressKey]Address{},
		Services:     map[ServiceKey]Service{},
		Destinations: map[DestinationKey]Destination{},
	}
}

// Observation is the observed state of one key.
type Observation struct {
	State
	// Connections has an element for every destination in State.
	Connections map[DestinationKey]Connections
	// Order is the insertion order of each service's destinations, or empty if unknown.
	Order map[ServiceKey][]DestinationKey
}

// DummyLink is the device that holds every VIP on a director. The address autodetection of network
// plugins skips names like this.
const DummyLink = "dummy-lvs"

// Node is a director's node-wide configuration.
type Node struct {
	// Interface is the announcement interface.
	Interface string
	// Secondary are the other announcement interfaces, sorted. Missing interfaces are skipped.
	Secondary []string `json:",omitempty"`
	// Guard enables the nftables guard.
	Guard bool
	// Timeouts of IPVS connections; zero fields are left as they are.
	Timeouts Timeouts
	// KeepTemplates keeps persistent clients with a destination that has weight 0.
	KeepTemplates bool `json:",omitempty"`
	// Links are the sorted interfaces of local pods that are real servers. They must accept packets
	// from a VIP. Missing interfaces are skipped.
	Links []string `json:",omitempty"`
	// Racks lets delivery addresses stand for nodes behind a router.
	Racks bool `json:"-"`
	// DummyUp sets DummyLink up. Otherwise the device is left as it is.
	DummyUp bool `json:"-"`
	// Sloppy is left unchanged if nil.
	Sloppy *Sloppy `json:",omitempty"`
}

// Sloppy selects the protocols for which IPVS schedules packets in the middle of a connection. It
// applies to every service of the network namespace.
type Sloppy struct {
	TCP, SCTP bool
	// ICMP schedules errors about unknown connections of unmarked services.
	ICMP bool `json:",omitempty"`
}

// Timeouts are the IPVS connection timeouts of a network namespace, in whole seconds.
type Timeouts struct {
	TCP, TCPFin, UDP time.Duration
}

// BlocksSloppyMode reports whether a service has a connection limit that only sloppy mode would let packets of a protocol
// bypass. A pool without BGP then keeps that mode off.
func (s State) BlocksSloppyMode(protocol Protocol) bool {
	for k := range s.Guard {
		if !k.Limits() || k.Protocol != protocol {
			continue
		}
		_, shielded := s.Guard[GuardKey{VIP: k.VIP, Protocol: protocol, Port: k.Port, EndPort: k.EndPort, Stateful: true}]
		_, proxied := s.Guard[GuardKey{VIP: k.VIP, Protocol: protocol, Port: k.Port, EndPort: k.EndPort, Proxied: true}]
		service, _ := s.ServiceAt(Key{Addr: k.VIP}, protocol, k.Port)
		if !shielded && !proxied && !s.Services[service].Stateless() {
			return true
		}
	}
	return false
}
