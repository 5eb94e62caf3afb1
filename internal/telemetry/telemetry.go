// Package telemetry defines what directors and agents report on request: their current traffic (Port)
// and the results of probes (Probe). Package export serves these types as JSON and as Prometheus
// metrics, and kubectl lvs reads the JSON. The plugin and the operator can have different versions,
// so fields may be added but not renamed or removed.
package telemetry

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Paths on the health port, which listens on the loopback interface.
const (
	// PortsPath returns a list of Ports. The optional parameter "vip" selects one VIP.
	PortsPath = "/live/v1/ports"
	// CapacityPath returns a director's Capacity.
	CapacityPath = "/live/v1/capacity"
	// EgressPath returns an agent's Egress for the parameter "vip". It requires POST.
	EgressPath = "/live/v1/egress"
	// ProbePath returns a Probe for the Target in the parameter "target", and for optional Senders. It requires POST.
	ProbePath = "/live/v1/probe"
)

// Target identifies one port of a VIP.
type Target struct {
	VIP  netip.Addr `json:"vip"`
	Port uint16     `json:"port"`
	// Protocol is TCP, UDP or SCTP.
	Protocol string `json:"protocol"`
}

var protocols = map[string]netstate.Protocol{"TCP": netstate.TCP, "UDP": netstate.UDP, "SCTP": netstate.SCTP}

// TargetOf returns the Target of an IPVS service.
func TargetOf(key netstate.ServiceKey) Target {
	return Target{VIP: key.Key.Addr, Port: key.Port, Protocol: key.Protocol.String()}
}

// ParseTarget is the inverse of Target.String.
func ParseTarget(text string) (Target, error) {
	address, protocol, _ := strings.Cut(text, "/")
	parsed, err := netip.ParseAddrPort(address)
	if _, known := protocols[protocol]; err != nil || !known {
		return Target{}, fmt.Errorf("%.80q is not of the form ADDRESS:PORT/PROTOCOL", text)
	}
	return Target{VIP: parsed.Addr(), Port: parsed.Port(), Protocol: protocol}, nil
}

// String returns text such as "192.168.11.200:80/TCP".
func (t Target) String() string { return netip.AddrPortFrom(t.VIP, t.Port).String() + "/" + t.Protocol }

// Key returns the unmarked key of the target's IPVS service.
func (t Target) Key() netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: t.VIP}, Protocol: protocols[t.Protocol], Port: t.Port}
}

// IsTCP reports whether the target can be probed with a handshake.
func (t Target) IsTCP() bool { return t.Protocol == netstate.TCP.String() }

// Compare orders targets by address, port and protocol.
func (t Target) Compare(other Target) int {
	return cmp.Or(t.VIP.Compare(other.VIP), cmp.Compare(t.Port, other.Port), cmp.Compare(t.Protocol, other.Protocol))
}

// Owner names the objects that define a port.
type Owner struct {
	Namespace     string `json:"namespace"`
	VirtualServer string `json:"virtualServer"`
	// Service is the VirtualServer's serviceName, if it has one.
	Service string `json:"service,omitempty"`
}

// Port is one port of a VIP on one director or agent. An agent sets only Target, Owner and Servers.
type Port struct {
	Target
	Owner
	// Ranges lists all ports of an IPVS service that has several. Target then has the first, and the
	// addresses of a director's Servers have port 0.
	Ranges    []PortRange `json:"ranges,omitempty"`
	Scheduler string      `json:"scheduler,omitempty"`
	// Marked means that IPVS identifies the service by a firewall mark.
	Marked bool `json:"marked,omitempty"`
	// Proxied means that kube-proxy handles the connections, so there are no servers.
	Proxied bool `json:"proxied,omitempty"`
	// NoEndpoints means that kube-proxy has no endpoint to use. It is set only if the VIP's route depends on it.
	NoEndpoints bool `json:"noEndpoints,omitempty"`
	// Announced means that this director announces the VIP.
	Announced  bool `json:"announced,omitempty"`
	QuorumLost bool `json:"quorumLost,omitempty"`
	// Health is zero on an agent. Only a director that announces the VIP sees failing handshakes.
	Health Health `json:"health,omitzero"`
	// Capped means that the port refuses some new connections, because the connection table is full.
	Capped bool `json:"capped,omitempty"`
	// Traffic is nil if the kernel has no such IPVS service.
	Traffic *Traffic `json:"traffic,omitempty"`
	// Dropped counts the attempts above the connectionLimit. Only the first port of a VirtualServer with a limit has it.
	Dropped *uint64 `json:"dropped,omitempty"`
	// Servers is sorted by address.
	Servers []Server `json:"servers,omitempty"`
}

// PortRange is an inclusive range of ports.
type PortRange struct {
	Protocol string `json:"protocol"`
	First    uint16 `json:"first"`
	Last     uint16 `json:"last"`
}

// String returns text such as "21/TCP" or "5000-5100/UDP".
func (r PortRange) String() string {
	return netstate.PortRange{Protocol: protocols[r.Protocol], First: r.First, Last: r.Last}.String()
}

// Compare orders ranges as directors do when they name a service after its first port.
func (r PortRange) Compare(other PortRange) int {
	return cmp.Or(cmp.Compare(r.First, other.First), cmp.Compare(protocols[r.Protocol], protocols[other.Protocol]))
}

// Name returns Target.String, with all ports if there are several.
func (p *Port) Name() string {
	if len(p.Ranges) == 0 {
		return p.String()
	}
	ports := make([]string, len(p.Ranges))
	for i, r := range p.Ranges {
		ports[i] = r.String()
	}
	return net.JoinHostPort(p.VIP.String(), strings.Join(ports, ","))
}

// CanProbe reports whether a handshake can test the port. The first port of a range may be unused.
func (p *Port) CanProbe() bool {
	return p.IsTCP() && (len(p.Ranges) == 0 || slices.Contains(p.Ranges, PortRange{p.Protocol, p.Port, p.Port}))
}

// Kind distinguishes the entries of Port.Servers.
type Kind string

// The kinds.
const (
	// RealServer is a host or a pod.
	RealServer Kind = "RealServer"
	// SorryServer is listed while it is in the kernel.
	SorryServer Kind = "SorryServer"
	// Node is the IPVS destination that stands for all pods behind one node.
	Node Kind = "Node"
)

// Server is a destination of a port. An agent sets only Kind, Address, Pod and Traffic.
type Server struct {
	Kind    Kind           `json:"kind"`
	Address netip.AddrPort `json:"address"`
	Pod     string         `json:"pod,omitempty"`
	// Method is DR, NAT, TUN, or Node for a pod behind a node. It is empty for an excluded server.
	Method string `json:"method,omitempty"`
	// Via is the address of the node through which a pod is reached.
	Via netip.Addr `json:"via,omitzero"`
	// State and Reason are as in a VirtualServer's status.realServers, but for this port only.
	State  string `json:"state,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Cause is the CamelCase reason for which a server is excluded or its connections fail, if any.
	Cause string `json:"cause,omitempty"`
	// Command removes the Cause when it is run on the director's node. Few causes have one.
	Command string `json:"command,omitempty"`
	// Spare means that the server is healthy, but a floating address has chosen another.
	Spare bool `json:"spare,omitempty"`
	// Ejected means that passive failure detection has seen its new connections fail.
	Ejected bool `json:"ejected,omitempty"`
	// Suspect means that it stays in service despite failed probes, because a firewall may drop only those.
	Suspect bool `json:"suspect,omitempty"`
	// Weight is the weight in the kernel. The server gets new connections if it is positive.
	Weight uint32  `json:"weight"`
	Checks []Check `json:"checks,omitempty"`
	// Traffic is nil if the reporter does not count this server's packets.
	Traffic *Traffic `json:"traffic,omitempty"`
}

// Is reports whether an agent's address for a pod means this server. Port 0 matches any port.
func (s *Server) Is(address netip.AddrPort) bool {
	return s.Address == address || s.Address == netip.AddrPortFrom(address.Addr(), 0)
}

// Check is the state of one health check of a server.
type Check struct {
	Name string `json:"name"`
	// Error is empty if the last attempt succeeded.
	Error string `json:"error,omitempty"`
	// Seconds is the duration of the last attempt.
	Seconds float64 `json:"seconds"`
	// Failures counts the failed attempts since the director started this check.
	Failures uint64 `json:"failures"`
}

// Traffic holds the kernel's counters. They start at 0 when the kernel entry is created, and
// survive a restart of the process.
type Traffic struct {
	Connections uint64 `json:"connections"`
	// Received counts packets from clients.
	Received Volume `json:"received"`
	// Cached is the part of Received that the flow cache forwarded. It is nil without hits.
	Cached *Volume `json:"cached,omitempty"`
	// Sent counts replies. It is nil if they bypass the reporter.
	Sent *Volume `json:"sent,omitempty"`
	// Active counts established connections, on a director also handshakes, and Inactive all
	// others. A standby also counts those that it has received by connection sync.
	Active   uint32 `json:"active"`
	Inactive uint32 `json:"inactive"`
	// Templates counts the entries that keep persistent clients with their real servers.
	Templates uint32 `json:"templates,omitempty"`
	// Rate is IPVS's moving average over about 8 s. Agents have none.
	Rate *Rate `json:"rate,omitempty"`
}

// Volume is an amount of traffic. Bytes include the IP header.
type Volume struct {
	Packets uint64 `json:"packets"`
	Bytes   uint64 `json:"bytes"`
}

// Plus returns the sum of two volumes.
func (v Volume) Plus(other Volume) Volume {
	return Volume{Packets: v.Packets + other.Packets, Bytes: v.Bytes + other.Bytes}
}

// Minus returns the difference, or 0 where it would be negative.
func (v Volume) Minus(other Volume) Volume {
	return Volume{Packets: v.Packets - min(v.Packets, other.Packets), Bytes: v.Bytes - min(v.Bytes, other.Bytes)}
}

// Rate is the traffic from clients per second.
type Rate struct {
	Connections float64 `json:"connections"`
	Packets     float64 `json:"packets"`
	Bytes       float64 `json:"bytes"`
	// CachedPackets is the part of Packets that the flow cache forwards.
	CachedPackets float64 `json:"cachedPackets,omitempty"`
}

// Plus returns the sum of two rates.
func (r Rate) Plus(other Rate) Rate {
	r.Connections += other.Connections
	r.Packets += other.Packets
	r.Bytes += other.Bytes
	r.CachedPackets += other.CachedPackets
	return r
}

// Statistics is the traffic of one IPVS service.
type Statistics struct {
	Total        Traffic
	Destinations map[netip.AddrPort]Traffic
}

// Entries returns the number of IPVS connection entries of a director's ports, including persistence templates.
func Entries(ports []Port) (entries int64) {
	for i := range ports {
		if t := ports[i].Traffic; t != nil {
			entries += int64(t.Active) + int64(t.Inactive) + int64(t.Templates)
		}
	}
	return entries
}
