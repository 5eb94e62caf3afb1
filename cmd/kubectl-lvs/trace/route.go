package trace

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// delivery is how a flow gets from its director to its server. It is 0 if the director forwarded nothing.
type delivery int

const (
	// toNode is direct routing or a tunnel to a node, which can be the director's.
	toNode delivery = iota + 1
	// toHost is the same to an external host, whose replies no node sees.
	toHost
	// byDirector is NAT, kube-proxy or a local process. Replies leave from the director.
	byDirector
)

// route has the nodes that one flow passed, or should have passed.
type route struct {
	e      *evidence
	client netip.AddrPort
	// director has no node if no director saw the flow. last is the node from which replies leave.
	director, last view
	delivery       delivery
	// next is the director's choice, and server the real server. Either can be unknown.
	next, server netip.Addr
}

// arrivals returns the client's packets that came from the network.
func arrivals(v view) packets {
	return v.in().toServer().withVIP().addressedToNode().onOwnPodsLink(false)
}

// forwarded returns the packets that a director sent on. Translation for its own pods is a later step.
func forwarded(v view) packets {
	sent := v.out().toServer()
	if unchanged := sent.withVIP(); len(unchanged) > 0 {
		return unchanged
	}
	return sent
}

func findRoute(e *evidence, client netip.AddrPort) *route {
	r := &route{e: e, client: client}
	r.director = r.findDirector()
	sent := forwarded(r.director)
	r.next = sent.server()
	hidden := len(sent) == 0 && r.director.node != "" && e.hidesForwarding(r.director.node, client.Addr())
	other := r.findReceiver()
	switch {
	case len(sent.onOwnPodsLink(true)) > 0:
		r.delivery, r.last = toNode, r.director
	case len(sent.translated()) > 0:
		r.delivery, r.last = byDirector, r.director
	case e.nodeOf(r.next) != "":
		r.delivery, r.last = toNode, e.viewOf(e.nodeOf(r.next), client)
	case other.node != "" && !r.next.IsValid():
		r.delivery, r.last = toNode, other
	case len(sent) > 0:
		r.delivery = toHost
	case hidden, len(r.director.out().toClient().of(telemetry.SYNACK, telemetry.Data)) > 0:
		r.delivery, r.last = byDirector, r.director
	}
	r.server = packets(r.last.flow.Packets).translated().server()
	if _, isServer := e.servers[r.next]; isServer {
		r.server = cmp.Or(r.server, r.next)
	}
	return r
}

// findDirector returns the director that got the flow from the client, and not from another director.
func (r *route) findDirector() view {
	var receivers []view
	chosen := map[string]bool{}
	for _, node := range r.e.directors {
		v := r.e.viewOf(node, r.client)
		sent := forwarded(v)
		onlyServes := len(sent.translated()) > 0 && r.e.servers[sent.server()].node == node && !r.e.proxied
		if len(arrivals(v)) == 0 || onlyServes {
			continue
		}
		receivers = append(receivers, v)
		if next := r.e.nodeOf(sent.server()); next != node {
			chosen[next] = true
		}
	}
	if len(receivers) == 0 {
		return view{}
	}
	first := slices.IndexFunc(receivers, func(v view) bool { return !chosen[v.node] })
	return receivers[max(first, 0)]
}

// findReceiver returns a node other than the director that got the flow.
func (r *route) findReceiver() view {
	for _, node := range r.e.nodes() {
		if v := r.e.viewOf(node, r.client); node != r.director.node && len(arrivals(v)) > 0 {
			return v
		}
	}
	return view{}
}

// delivered returns the client's packets that the last node got from the director.
func (r *route) delivered() packets {
	in := r.last.in().toServer().withVIP()
	if own := in.onOwnPodsLink(true); len(own) > 0 {
		return own
	}
	return in
}

// replies returns the packets that left the last node for the client.
func (r *route) replies() packets { return r.last.out().toClient().withVIP() }

// seesServer reports whether the last node sees the server's own packets.
func (r *route) seesServer() bool {
	if len(r.last.out().toServer().translated()) > 0 {
		return true
	}
	// A reset shows that eBPF has delivered the packet unseen.
	return r.delivery == toNode && r.e.routesToPods(r.last.node) && !r.isReset()
}

func (r *route) isTunneled() bool {
	return slices.ContainsFunc(forwarded(r.director), func(p telemetry.Packets) bool { return p.Tunneled })
}

func (r *route) isReset() bool { return len(r.replies().of(telemetry.Reset)) > 0 }

// isHidden reports whether the director may have passed the flow on unseen.
func (r *route) isHidden() bool { return r.delivery == byDirector && len(forwarded(r.director)) == 0 }

// isAsymmetric reports whether replies leave through no interface on which requests arrive.
func (r *route) isAsymmetric() bool {
	incoming := r.last.in().toServer().withVIP().interfaces()
	outgoing := r.replies().interfaces()
	shared := slices.ContainsFunc(outgoing, func(name string) bool { return slices.Contains(incoming, name) })
	return len(incoming) > 0 && len(outgoing) > 0 && !shared
}

func (r *route) usesNAT() bool {
	return r.e.servers[r.server].method == netstate.NAT.String()
}

// isSettled reports whether all nodes could see an attempt of the flow, and its replies.
func (r *route) isSettled() bool {
	first := r.director
	if first.node == "" {
		first = r.last
	}
	isWithinWindow := first.flow.Age >= settleTime && first.flow.Idle <= r.e.window
	return r.e.own != nil || isWithinWindow
}
