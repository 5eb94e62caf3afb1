package netstate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
)

// PortRange is an inclusive range of ports of one protocol. First equals Last for a single port.
type PortRange struct {
	Protocol    Protocol
	First, Last uint16
}

// String returns the range in the form 80/TCP or 5000-5100/UDP.
func (r PortRange) String() string {
	if r.First == r.Last {
		return fmt.Sprintf("%d/%s", r.First, r.Protocol)
	}
	return fmt.Sprintf("%d-%d/%s", r.First, r.Last, r.Protocol)
}

// Contains reports whether the range includes a port.
func (r PortRange) Contains(protocol Protocol, port uint16) bool {
	return r.Overlaps(PortRange{protocol, port, port})
}

// Overlaps reports whether two ranges share a port.
func (r PortRange) Overlaps(other PortRange) bool {
	return r.Protocol == other.Protocol && r.First <= other.Last && other.First <= r.Last
}

// Compare orders ranges by protocol and ports.
func (r PortRange) Compare(other PortRange) int {
	return cmp.Or(cmp.Compare(r.Protocol, other.Protocol), cmp.Compare(r.First, other.First), cmp.Compare(r.Last, other.Last))
}

// Entry returns the guard entry that opens the ports on a VIP.
func (r PortRange) Entry(vip netip.Addr) GuardKey {
	return GuardKey{VIP: vip, Protocol: r.Protocol, Port: r.First, EndPort: pick(r.First == r.Last, 0, r.Last)}
}

// Ports returns the ports of an entry that concerns a service.
func (k GuardKey) Ports() PortRange { return PortRange{k.Protocol, k.Port, max(k.Port, k.EndPort)} }

// PortsOf returns the sorted ports of a service. Only a marked service can have more than one.
func (s State) PortsOf(service ServiceKey) (ports []PortRange) {
	if service.Marked {
		for k := range s.Guard {
			if k.Marked && k.service() == service {
				ports = append(ports, k.Ports())
			}
		}
	}
	if len(ports) == 0 {
		return []PortRange{{service.Protocol, service.Port, service.Port}}
	}
	slices.SortFunc(ports, PortRange.Compare)
	return ports
}

// ServiceAt returns the service of a VIP that has a port.
func (s State) ServiceAt(key Key, protocol Protocol, port uint16) (ServiceKey, bool) {
	for k := range s.Guard {
		if k.Marked && k.key() == key && k.Ports().Contains(protocol, port) {
			return k.service(), s.HasService(k)
		}
	}
	service := ServiceKey{Key: key, Protocol: protocol, Port: port}
	_, found := s.Services[service]
	return service, found
}

// hasPort reports whether the entry's port names a service, or is an additional port of one.
func (s State) hasPort(k GuardKey) bool {
	if s.HasService(k) {
		return true
	}
	for service := range s.Services {
		extra := GuardKey{VIP: k.VIP, Protocol: k.Protocol, Port: k.Port, Marked: true, For: ServicePort{service.Protocol, service.Port}}
		if _, found := s.Guard[extra]; found {
			return true
		}
	}
	return false
}

// RangeIndex holds the port ranges of each VIP.
type RangeIndex map[Key][]PortRange

// Ranges indexes the ranges of all services.
func (p ServicePorts) Ranges() RangeIndex {
	index := RangeIndex{}
	for service, list := range p {
		for _, ports := range list {
			if ports.First != ports.Last {
				index[service.Key] = append(index[service.Key], ports)
			}
		}
	}
	return index
}

// ServiceAt returns the unmarked key of a port. For a port in a range, it has the first port of that range.
func (index RangeIndex) ServiceAt(protocol Protocol, at netip.AddrPort) (key ServiceKey, inRange bool) {
	key = ServiceKey{Key: Key{Addr: at.Addr()}, Protocol: protocol, Port: at.Port()}
	for _, ports := range index[key.Key] {
		if ports.Contains(protocol, at.Port()) {
			key.Port = ports.First
			return key, true
		}
	}
	return key, false
}
