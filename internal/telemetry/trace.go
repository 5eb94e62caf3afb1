package telemetry

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strconv"
	"time"
)

// TracePath captures the packets that a TraceQuery selects. It requires POST. The response's header means that
// the capture has begun. The end of the request's body ends the capture, and the response's body then has a Trace.
const TracePath = "/live/v1/trace"

const (
	// MaxTraceWait is the longest time for which the plugin waits for a client.
	MaxTraceWait = time.Minute
	// MaxTraceDuration is when a node aborts a capture. It includes the time in which other nodes start theirs.
	MaxTraceDuration = MaxTraceWait + 20*time.Second
)

// TraceQuery selects the flows to one port by the client's address, or by its port, which most NAT preserves.
type TraceQuery struct {
	Target     Target
	Client     netip.Addr
	ClientPort uint16
}

// Values returns the parameters for TracePath.
func (q TraceQuery) Values() url.Values {
	if q.Client.IsValid() {
		return url.Values{"target": {q.Target.String()}, "client": {q.Client.String()}}
	}
	return url.Values{"target": {q.Target.String()}, "clientPort": {strconv.Itoa(int(q.ClientPort))}}
}

// ParseTraceQuery is the inverse of TraceQuery.Values.
func ParseTraceQuery(values url.Values) (q TraceQuery, err error) {
	if q.Target, err = ParseTarget(values.Get("target")); err != nil {
		return q, err
	}
	if values.Has("client") {
		q.Client, err = netip.ParseAddr(values.Get("client"))
		if err != nil || q.Client.Is4() != q.Target.VIP.Is4() {
			return q, fmt.Errorf("the client %.80q is not an address of the VIP's family", values.Get("client"))
		}
		return q, nil
	}
	port, err := strconv.ParseUint(values.Get("clientPort"), 10, 16)
	if err != nil || port == 0 {
		return q, errors.New("a trace needs the address or the port of a client")
	}
	q.ClientPort = uint16(port)
	return q, nil
}

// Selects reports whether a client's flows are traced.
func (q TraceQuery) Selects(client netip.AddrPort) bool {
	if q.Client.IsValid() {
		return client.Addr() == q.Client
	}
	return client.Port() == q.ClientPort
}

// Trace is what one node saw on all its interfaces. It has counts and header fields, and no payload.
type Trace struct {
	// Flows are in the order of their first packets.
	Flows []Flow `json:"flows,omitempty"`
	// Resolutions are the ARP or NDP exchanges for the VIP.
	Resolutions []Resolution `json:"resolutions,omitempty"`
	// Others are the first clients of the target that the query does not select.
	Others []netip.AddrPort `json:"others,omitempty"`
	// MoreFlows means that later flows are omitted. Truncated means that packets of any flow may be missing.
	MoreFlows bool `json:"moreFlows,omitempty"`
	Truncated bool `json:"truncated,omitempty"`
}

// Resolution counts one host's ARP requests or neighbor solicitations on one interface, and the node's replies.
type Resolution struct {
	From      netip.Addr `json:"from"`
	Interface string     `json:"interface"`
	Requests  int        `json:"requests"`
	Replies   int        `json:"replies"`
}

// Flow has the packets between one client port and the target.
type Flow struct {
	Client netip.AddrPort `json:"client"`
	// Age and Idle are the times from the first and the last packet to the end of the capture.
	Age  time.Duration `json:"age"`
	Idle time.Duration `json:"idle"`
	// Packets are in the order of their first occurrence.
	Packets []Packets `json:"packets"`
	// MissingBytes is the TCP data that the client has sent according to its sequence numbers, and that is a second overdue.
	MissingBytes int `json:"missingBytes,omitempty"`
}

// PacketKind classifies a packet.
type PacketKind string

// The kinds. ACK is a TCP segment without data, and Data also a UDP or SCTP packet. Reset includes SCTP's ABORT.
const (
	SYN          PacketKind = "SYN"
	SYNACK       PacketKind = "SYN-ACK"
	ACK          PacketKind = "ACK"
	Data         PacketKind = "data"
	Reset        PacketKind = "RST"
	Unreachable  PacketKind = "ICMP unreachable"
	TooBig       PacketKind = "ICMP too big"
	TimeExceeded PacketKind = "ICMP time exceeded"
)

// Packets counts a flow's packets of one kind that crossed one interface in the same way.
type Packets struct {
	Kind      PacketKind `json:"kind"`
	Interface string     `json:"interface"`
	// ToClient is the direction within the flow, and Outgoing the direction at the interface.
	ToClient bool `json:"toClient,omitempty"`
	Outgoing bool `json:"outgoing,omitempty"`
	// OtherHost means that the frames had another destination than the interface, as on a bridge port.
	OtherHost bool `json:"otherHost,omitempty"`
	// Translated means that the packets had a server's address in place of the VIP.
	Translated bool `json:"translated,omitempty"`
	Tunneled   bool `json:"tunneled,omitempty"`
	// Server is that address, or the server or node to which the packets were forwarded, if it is known.
	Server netip.Addr `json:"server,omitzero"`
	// Sender is the source of an ICMP error.
	Sender netip.Addr `json:"sender,omitzero"`
	Count  int        `json:"count"`
	// MaxBytes is the largest IP length. Offloads can raise it above the MTU.
	MaxBytes int `json:"maxBytes"`
	// StalledBytes is the IP length of a TCP segment that was still being retransmitted at the end.
	StalledBytes int `json:"stalledBytes,omitempty"`
}
