package trace

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// evidence is the input of decide.
type evidence struct {
	site
	// client is the address that the user named, or that of this machine before any NAT.
	client netip.Addr
	// own is nil if another client was observed. window is then the time in which all nodes captured.
	own    *attempt
	window time.Duration
	// traces has the nodes that captured.
	traces map[string]*telemetry.Trace
}

// viewpoint names the client.
func (e *evidence) viewpoint() string {
	if e.own != nil {
		return "this machine"
	}
	return e.client.String()
}

func (e *evidence) nodes() []string { return slices.Sorted(maps.Keys(e.traces)) }

// clients lists the flows that can be the traced client's. Another host can use the same port as this machine.
func (e *evidence) clients() []netip.AddrPort {
	var exact, translated []netip.AddrPort
	for _, trace := range e.traces {
		for _, flow := range trace.Flows {
			if flow.Client.Addr() == e.client {
				exact = append(exact, flow.Client)
			} else if e.matchesAttempt(flow.Client) {
				translated = append(translated, flow.Client)
			}
		}
	}
	if len(exact) == 0 {
		return sortedSet(translated)
	}
	return sortedSet(exact)
}

// matchesAttempt reports whether a flow began during the trace, and ended like this machine's connection.
func (e *evidence) matchesAttempt(client netip.AddrPort) bool {
	sent := e.everywhere(client).toServer()
	completed := len(sent.of(established...)) > 0
	return e.own != nil && len(sent.of(telemetry.SYN)) > 0 && completed == e.own.connected
}

// others lists the further clients that reached a node, without the nodes' own probes.
func (e *evidence) others() (others []netip.AddrPort) {
	for _, trace := range e.traces {
		others = append(others, trace.Others...)
	}
	return sortedSet(slices.DeleteFunc(others, func(other netip.AddrPort) bool { return e.nodeAt[other.Addr()] != "" }))
}

func sortedSet(clients []netip.AddrPort) []netip.AddrPort {
	slices.SortFunc(clients, netip.AddrPort.Compare)
	return slices.Compact(clients)
}

// view is one node's record of one flow.
type view struct {
	node string
	flow telemetry.Flow
	// complete means that a packet which the record lacks did not cross the node's interfaces.
	complete bool
}

func (v view) in() packets {
	return packets(v.flow.Packets).where(func(p telemetry.Packets) bool { return !p.Outgoing })
}

func (v view) out() packets {
	return packets(v.flow.Packets).where(func(p telemetry.Packets) bool { return p.Outgoing })
}

func (e *evidence) viewOf(node string, client netip.AddrPort) view {
	trace := e.traces[node]
	if trace == nil {
		return view{node: node}
	}
	i := slices.IndexFunc(trace.Flows, func(f telemetry.Flow) bool { return f.Client == client })
	if i < 0 {
		return view{node: node, complete: !trace.Truncated && !trace.MoreFlows}
	}
	return view{node: node, flow: trace.Flows[i], complete: !trace.Truncated}
}

func (e *evidence) everywhere(client netip.AddrPort) (all packets) {
	for _, node := range e.nodes() {
		all = append(all, e.viewOf(node, client).flow.Packets...)
	}
	return all
}

// observesDirectors reports whether no director can have missed a client's packet.
func (e *evidence) observesDirectors() bool {
	receivers := e.directors
	if !e.usesBGP {
		receivers = receivers[:min(len(receivers), 1)]
	}
	unobserved := func(node string) bool { return !e.viewOf(node, netip.AddrPort{}).complete }
	return len(receivers) > 0 && !slices.ContainsFunc(receivers, unobserved)
}
