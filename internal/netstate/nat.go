package netstate

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
)

// ErrForwardingDisabled means that the node does not route the replies of a real server.
var ErrForwardingDisabled = errors.New("NAT requires IP forwarding")

// Translation is what the guard must know about the forwarding method NAT. VIPs can share real
// servers, so it is a union over all keys, and not a part of State.
type Translation struct {
	// Gateways are the pool's gateway addresses, with the prefix lengths of their networks.
	Gateways []netip.Prefix
	// Servers are all NAT destinations.
	Servers []netip.Addr
	// Replies are the sources of the replies that are addressed to the client.
	Replies []ServerPorts
}

// ServerPorts are ports of a real server.
type ServerPorts struct {
	Addr netip.Addr
	PortRange
}

// Empty reports whether NAT is not in use.
func (t Translation) Empty() bool { return len(t.Gateways)+len(t.Servers) == 0 }

// Equal reports whether two results of MergeTranslations are the same.
func (t Translation) Equal(other Translation) bool {
	return slices.Equal(t.Gateways, other.Gateways) && slices.Equal(t.Servers, other.Servers) && slices.Equal(t.Replies, other.Replies)
}

// Translation returns the Translation of the state's NAT destinations and of additional ones. It
// ignores the destinations that kube-proxy adds to proxied services.
func (s State) Translation(additional ...DestinationKey) Translation {
	byService := map[ServiceKey][]DestinationKey{}
	for _, k := range additional {
		byService[k.Service] = append(byService[k.Service], k)
	}
	for k, destination := range s.Destinations {
		if destination.Method == NAT {
			byService[k.Service] = append(byService[k.Service], k)
		}
	}
	var t Translation
	for service, destinations := range byService {
		if _, proxied := s.Guard[GuardKey{VIP: service.Key.Addr, Protocol: service.Protocol, Port: service.Port, Proxied: true}]; proxied {
			continue
		}
		ports := s.PortsOf(service)
		if s.Masquerades(service) {
			ports = nil
		}
		for _, k := range destinations {
			t.add(k, ports)
		}
	}
	return MergeTranslations(t)
}

func (t *Translation) add(k DestinationKey, ports []PortRange) {
	t.Servers = append(t.Servers, k.Addr)
	for _, r := range ports {
		t.Replies = append(t.Replies, ServerPorts{k.Addr, PortRange{r.Protocol, cmp.Or(k.Port, r.First), cmp.Or(k.Port, r.Last)}})
	}
}

// Masquerades reports whether the real servers of a service see the director's address.
func (s State) Masquerades(service ServiceKey) bool {
	entry := s.PortsOf(service)[0].Entry(service.Key.Addr)
	entry.Masqueraded = true
	_, found := s.Guard[entry]
	return found
}

// MergeTranslations returns the sorted union. It joins overlapping ports, which a set cannot hold.
func MergeTranslations(all ...Translation) (union Translation) {
	var replies []ServerPorts
	for _, t := range all {
		union.Gateways = append(union.Gateways, t.Gateways...)
		union.Servers = append(union.Servers, t.Servers...)
		replies = append(replies, t.Replies...)
	}
	slices.SortFunc(union.Gateways, netip.Prefix.Compare)
	slices.SortFunc(union.Servers, netip.Addr.Compare)
	union.Gateways = slices.Compact(union.Gateways)
	union.Servers = slices.Compact(union.Servers)
	slices.SortFunc(replies, func(a, b ServerPorts) int { return cmp.Or(a.Addr.Compare(b.Addr), a.Compare(b.PortRange)) })
	for _, next := range replies {
		if i := len(union.Replies) - 1; i >= 0 && union.Replies[i].Addr == next.Addr && union.Replies[i].Overlaps(next.PortRange) {
			union.Replies[i].Last = max(union.Replies[i].Last, next.Last)
		} else {
			union.Replies = append(union.Replies, next)
		}
	}
	return union
}
