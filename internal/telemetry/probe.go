package telemetry

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"
)

const (
	// MaxProbedServers limits the servers that one Probe covers.
	MaxProbedServers = 32
	// connectTimeout allows for one retransmitted SYN.
	connectTimeout = 2 * time.Second
)

// Reply is the reaction to a TCP SYN. The zero Reply means that none was sent.
type Reply string

// The replies.
const (
	Accepted Reply = "Accepted"
	// Refused is a TCP reset or an ICMP error.
	Refused Reply = "Refused"
	Silent  Reply = "Silent"
	// RoutedBack means that the host forwarded the packet, so the destination is not its own address.
	RoutedBack Reply = "RoutedBack"
)

// Probe is the result of testing one Target from one director or agent.
type Probe struct {
	// Responders are the MAC addresses of the other hosts that answer ARP or NDP for the VIP.
	Responders []string `json:"responders,omitempty"`
	// Through is the reply to a connection through the only responder. For a proxied port on the
	// announcing director, it is the reply of that node's kube-proxy.
	Through Reply `json:"through,omitempty"`
	// Firewall is the announcing director's own chain that appears to drop packets for the target.
	Firewall *Chain `json:"firewall,omitempty"`
	// FirewallFor is like Firewall for each of the request's Senders, with nil for an admitted one.
	FirewallFor map[netip.Addr]*Chain `json:"firewallFor,omitempty"`
	// Interfaces has the names of the director's interfaces by MAC address.
	Interfaces map[string][]string `json:"interfaces,omitempty"`
	// ReversePath is the director's own filter that drops traffic of the target.
	ReversePath Filter `json:"reversePath,omitzero"`
	// Servers covers those that get new connections, and ejected hosts with direct routing.
	Servers []ServerProbe `json:"servers,omitempty"`
	// ForwardingDisabled is set by an agent whose node does not forward the VIP's address family.
	ForwardingDisabled bool `json:"forwardingDisabled,omitempty"`
}

// Chain is a firewall chain, with the command that lets packets pass.
type Chain struct {
	Name   string `json:"name"`
	Advice string `json:"advice"`
	// Command allows the packets.
	Command string `json:"command,omitempty"`
	// Unreadable means that the chain belongs to iptables-legacy, so it is only a suspect.
	Unreadable bool `json:"unreadable,omitempty"`
	// Uncertain means that a rule which cannot be evaluated, such as an ipset, may accept the named source.
	Uncertain bool `json:"uncertain,omitempty"`
}

// ServerProbe is the result for one real server or node.
type ServerProbe struct {
	Address netip.AddrPort `json:"address"`
	// MAC answered ARP or NDP for Address. Absent means that a request was sent and no host answered.
	MAC    string `json:"mac,omitempty"`
	Absent bool   `json:"absent,omitempty"`
	// Direct is the reply to an ordinary connection to Address.
	Direct Reply `json:"direct,omitempty"`
	// VIP is the reply to a packet for the target, as IPVS would forward it. OtherPort is the reply
	// to the same packet for another port: even a reset shows that the server has the VIP.
	VIP       Reply `json:"vip,omitempty"`
	OtherPort Reply `json:"otherPort,omitempty"`
	// Tunnel is the reply to a probe through the tunnel to a node. Its rules answer with a reset, so a working
	// tunnel yields Refused. It is omitted if clients have shown that only probes are lost.
	Tunnel Reply `json:"tunnel,omitempty"`
	// Routed counts the recent connections of clients outside the director's L2 network.
	Routed Handshakes `json:"routed,omitzero"`
	// OnLink counts those of the other clients, except directors.
	OnLink Handshakes `json:"onLink,omitzero"`
}

// Handshakes counts TCP connections by whether the client has acknowledged the server's reply.
// For other protocols, Completed counts all flows, and is no evidence of a reply.
type Handshakes struct {
	Completed int `json:"completed"`
	HalfOpen  int `json:"halfOpen"`
}

// Connect opens and closes a TCP connection. It returns the zero Reply for a local error.
func Connect(ctx context.Context, address netip.AddrPort) Reply {
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", address.String())
	var netErr net.Error
	switch {
	case err == nil:
		_ = conn.Close()
		return Accepted
	case errors.Is(err, syscall.ECONNREFUSED):
		return Refused
	case errors.As(err, &netErr) && netErr.Timeout(), errors.Is(err, syscall.EHOSTUNREACH):
		return Silent
	default:
		return ""
	}
}

// Egress is an agent's test of the connections from one VIP.
type Egress struct {
	// Returned means that a datagram to one of the node's source ports came back through a director.
	Returned bool `json:"returned"`
	// Ports are those in use for the busiest server. The limit is 0 if the node has no range.
	Ports Usage `json:"ports"`
	// Answered counts the recent TCP connections that got a reply.
	Answered int `json:"answered"`
}
