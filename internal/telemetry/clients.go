package telemetry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ClientsPath returns a director's Clients for the Selection in the parameter "query", as JSON. It ignores the Servers.
const ClientsPath = "/live/v1/clients"

// SampleDuration is the time for which a director samples packets.
const SampleDuration = 2 * time.Second

// Selection selects the traffic to some ports of a VIP.
type Selection struct {
	VIP   netip.Addr  `json:"vip"`
	Ports []PortRange `json:"ports"`
	// Servers are real servers, or the nodes of pods behind nodes. An empty list selects all.
	Servers []netip.Addr `json:"servers,omitempty"`
}

// Validate reports why a selection can match nothing.
func (s Selection) Validate() error {
	if !s.VIP.IsValid() || len(s.Ports) == 0 {
		return errors.New("a selection needs a VIP and a port")
	}
	for _, r := range s.Ports {
		if r.Number() == 0 || r.First > r.Last {
			return fmt.Errorf("%d-%d/%.20s is not a range of TCP, UDP or SCTP ports", r.First, r.Last, r.Protocol)
		}
	}
	return nil
}

// Number returns the range's IP protocol, or 0 for an unknown one.
func (r PortRange) Number() netstate.Protocol { return protocols[r.Protocol] }

// Contains reports whether the range has a port.
func (r PortRange) Contains(protocol string, port uint16) bool {
	return r.Protocol == protocol && r.First <= port && port <= r.Last
}

// AllRanges returns Ranges, or the single port as a range.
func (p *Port) AllRanges() []PortRange {
	if len(p.Ranges) > 0 {
		return p.Ranges
	}
	return []PortRange{{Protocol: p.Protocol, First: p.Port, Last: p.Port}}
}

// Clients is an estimate from a sample of incoming packets. It includes those that the director then drops.
// kubectl lvs top --by client prints the sum of all directors.
type Clients struct {
	// Total includes the clients that are not listed.
	Total Load `json:"total"`
	// Clients is sorted by packets, in descending order.
	Clients []Client `json:"clients"`
	// Gaps lists the data that was unavailable. Only the plugin sets it.
	Gaps []string `json:"gaps,omitempty"`
}

// Client is one source of packets.
type Client struct {
	// Address is an IP address, or an IPv6 /64 network that stands for many addresses with little traffic each.
	Address string `json:"address"`
	Load
}

// Load is incoming traffic per second.
type Load struct {
	Packets float64 `json:"packets"`
	Bytes   float64 `json:"bytes"`
	// Attempts counts the TCP segments that request a connection.
	Attempts float64 `json:"attempts"`
}

// Plus returns the sum of two loads.
func (l Load) Plus(other Load) Load {
	return Load{Packets: l.Packets + other.Packets, Bytes: l.Bytes + other.Bytes, Attempts: l.Attempts + other.Attempts}
}

// Busiest returns the clients that have the largest shares of the packets, the bytes or the attempts. A ranking by
// packets alone would hide a flood of connections behind a few downloads.
func Busiest(loads map[string]Load, total Load, limit int) Clients {
	share := func(l Load) float64 {
		return max(l.Packets/max(total.Packets, 1), l.Bytes/max(total.Bytes, 1), l.Attempts/max(total.Attempts, 1))
	}
	clients := make([]Client, 0, len(loads))
	for _, address := range slices.Sorted(maps.Keys(loads)) {
		clients = append(clients, Client{Address: address, Load: loads[address]})
	}
	slices.SortStableFunc(clients, func(a, b Client) int { return cmp.Compare(share(b.Load), share(a.Load)) })
	clients = clients[:min(len(clients), limit)]
	slices.SortStableFunc(clients, func(a, b Client) int { return cmp.Compare(b.Packets, a.Packets) })
	return Clients{Total: total, Clients: clients}
}
