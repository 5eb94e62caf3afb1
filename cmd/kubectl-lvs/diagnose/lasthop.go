package diagnose

import (
	"cmp"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// minHalfOpen is the number of half-open connections, without any completed one, that indicates
// lost replies. Fewer can be handshakes in progress.
const minHalfOpen = 3

// hop is the evidence about one node that forwards to its pods.
type hop struct {
	name string
	// tunneled is true for a node behind a router. Only clients' handshakes test its tunnel.
	tunneled bool
	// pods are those that get new connections.
	pods     []telemetry.Server
	tracking metav1.Condition
	// filter is the reverse path filter that the agent reports for the VIP.
	filter telemetry.Filter
	// fromDirector is the result of a connection to the VIP on this node.
	fromDirector telemetry.ServerProbe
	fromAgent    telemetry.Probe
	// received and sent count the pods' packets during the probes. They are valid if counted is true.
	received, sent uint64
	counted        bool
}

func (e *evidence) hops() (hops []hop) {
	for _, server := range e.inService(telemetry.Node) {
		addr := server.Address.Addr()
		h := hop{name: addr.String(), tunneled: server.Method == netstate.TUN.String(), fromDirector: e.probed(server.Address)}
		h.pods = slices.DeleteFunc(e.inService(telemetry.RealServer), func(pod telemetry.Server) bool { return pod.Via != addr })
		if node := e.state.NodeOf(addr); node != nil {
			h.name = node.Name
			h.tracking = conditionOf(node.Status.Conditions, v1alpha1.ConditionConnectionsTracked)
			h.filter = conditions.FiltersOf(node)[e.target.VIP]
		}
		agent := cluster.Reporter{Component: cluster.Agent, Node: h.name}
		received, sent, before := podPackets(e.ports.Find(agent, e.target))
		h.received, h.sent, h.counted = podPackets(e.afterProbes.Find(agent, e.target))
		h.received = h.received - received
		h.sent = h.sent - sent
		h.counted = h.counted && before
		h.fromAgent = e.probes[agent]
		hops = append(hops, h)
	}
	return hops
}

func podPackets(port *telemetry.Port) (received, sent uint64, counted bool) {
	if port == nil {
		return 0, 0, false
	}
	for _, pod := range port.Servers {
		if t := pod.Traffic; t != nil && t.Sent != nil {
			received = received + t.Received.Packets
			sent = sent + t.Sent.Packets
			counted = true
		}
	}
	return received, sent, counted
}

// repliesLost reports whether the pods replied to a probe, and the director received nothing.
func (h *hop) repliesLost() bool {
	return h.fromDirector.VIP == telemetry.Silent && h.counted && h.sent > 0
}

// dropped reports whether the node translated a probe for its pods, and they did not reply.
func (h *hop) dropped() bool {
	return failed(h.fromDirector.VIP) && !h.repliesLost() && h.counted && h.received > 0
}

func (e *evidence) lastHop() finding {
	hops := e.hops()
	switch {
	case !e.isLive && slices.ContainsFunc(e.port.Servers, func(s telemetry.Server) bool { return s.Pod != "" }):
		return found(Unknown, "not tested")
	case len(hops) == 0:
		return found(Skipped, "no pod is reached through its node")
	}
	var problems []finding
	var untested []string
	for i := range hops {
		h := &hops[i]
		f, broken := e.brokenHop(h)
		switch policy := e.objects.policyOf(h); {
		case broken && f.problem.Cause == CauseDroppedOnNode && policy != "":
			untested = append(untested, "the pods on "+h.name+" do not answer the director, but NetworkPolicy "+policy+
				" admits only some addresses; test from one of them")
		case broken:
			problems = append(problems, f)
		case h.fromDirector.VIP == "" && !h.counted && len(h.fromAgent.Servers) == 0:
			untested = append(untested, h.name+" could not be tested")
		}
	}
	switch {
	case len(problems) > 0:
		return firstOf(problems)
	case len(untested) > 0:
		return found(Unknown, "%d of %d nodes reach their %s", len(hops)-len(untested), len(hops), backends(e.vs)).with(untested...)
	case !e.port.CanProbe():
		return found(OK, "%d nodes have rules for their %s; only a health check can test a %s port", len(hops), backends(e.vs), e.target.Protocol)
	default:
		return found(OK, "%d of %[1]d nodes reach their %s", len(hops), backends(e.vs)).with(unusedTunnels(hops)...)
	}
}

func (e *evidence) notListening(h *hop, server *telemetry.Server) finding {
	port := server.Address.Port()
	if cluster.SelectedNode(server) != "" {
		f := failure(CauseNotListening, "%s accepts no connection to port %d", nameOf(server), port)
		return e.drain(server, f, "Make the application listen on the node's InternalIP")
	}
	return failure(CausePodNotListening, "%s on %s is Ready, but accepts no connection to port %d", nameOf(server), h.name, port).
		fix(sectionNode, "Compare the targetPort with the port that the pod listens on",
			"kubectl -n %s describe pod %s", e.vs.Namespace, server.Pod)
}

func (e *evidence) brokenHop(h *hop) (finding, bool) {
	for i := range h.pods {
		pod := &h.pods[i]
		if e.port.CanProbe() {
			pod.Address = netip.AddrPortFrom(pod.Address.Addr(), cmp.Or(pod.Address.Port(), e.target.Port))
		}
		// A network policy may admit clients and drop the node's own connections.
		reply := probeOf(h.fromAgent, pod.Address).Direct
		silentToAll := reply == telemetry.Silent && h.fromDirector.VIP != telemetry.Accepted
		if reply == telemetry.Refused || silentToAll {
			return e.notListening(h, pod), true
		}
	}
	setting := "net.ipv4.ip_forward"
	if e.target.VIP.Is6() {
		setting = "net.ipv6.conf.all.forwarding"
	}
	routes := !selectsNodes(e.vs) &&
		slices.ContainsFunc(h.pods, func(pod telemetry.Server) bool { return e.state.NodeOf(pod.Address.Addr()) == nil })
	switch {
	case h.fromDirector.Absent:
		return failure(CauseServerUnreachable, "node %s gets connections, but does not answer ARP or NDP", h.name).
			fix(sectionServer, "Repair the node. Until then, drain it", "kubectl lvs drain node/%s", h.name), true
	case h.fromDirector.VIP != telemetry.Accepted && h.fromAgent.ForwardingDisabled && routes:
		return failure(CauseForwardingDisabled, "%s is 0 on %s", setting, h.name).fix(sectionNode, "Enable forwarding on "+h.name, "sysctl -w %s=1", setting), true
	case !failed(h.fromDirector.VIP), h.repliesLost():
		return finding{}, false
	case h.tracking.Reason == v1alpha1.ReasonTrackingTableFull:
		return failure(h.tracking.Reason, "%s: %s", h.name, h.tracking.Message).fix(sectionNode, "Enlarge the table on "+h.name,
			"sysctl -w net.netfilter.nf_conntrack_max=$((2 * $(sysctl -n net.netfilter.nf_conntrack_max)))"), true
	case h.dropped() && selectsNodes(e.vs):
		return failure(CauseDroppedOnNode, "%s translates packets for its own port, but a firewall drops them", h.name).
			fix(sectionNode, "Find the rule on "+h.name+" that drops clients' packets", "nft list ruleset"), true
	case h.dropped():
		// The command is no firewall rule, because that could precede and disable Calico's policies.
		return failure(CauseDroppedOnNode, "%s translates packets for its pods, but a firewall or a NetworkPolicy keeps them from the pods", h.name).
			fix(sectionNode, "Admit clients in the network policies, or let the firewall of "+h.name+" forward to pods",
				"kubectl -n %s describe networkpolicies", e.vs.Namespace), true
	default:
		return failure(CauseNotForwarded, "%s does not forward a connection to the VIP to its %s", h.name, backends(e.vs)).
			fix(sectionNode, "Restart the agent, which rewrites its rules",
				"kubectl -n %s delete pod -l app.kubernetes.io/component=realserver --field-selector spec.nodeName=%s", e.state.Operator, h.name), true
	}
}

func (e *evidence) returnPath() finding {
	if f, lost := e.lostOnNode(); lost {
		return f
	}
	if f, lost := e.remoteReplies(); lost && e.translatesOrTunnels() {
		return f
	}
	replies, completed := 0, 0
	for i := range e.port.Servers {
		server := &e.port.Servers[i]
		probe := e.probed(server.Address)
		if probe.Routed.HalfOpen >= minHalfOpen && probe.Routed.Completed == 0 {
			return failure(CauseNoReturnRoute, "clients behind a router recently opened %d connections to %s, and none acknowledged a reply", probe.Routed.HalfOpen, nameOf(server)).
				fix(sectionReplies, "Give "+nameOf(server)+" a route to the clients through a router that accepts the VIP as a source", "ip route add CLIENTS via GATEWAY")
		}
		completed += probe.Routed.Completed
		if probe.VIP == telemetry.Accepted {
			replies++
		}
	}
	switch {
	case len(e.probes) == 0:
		return found(Unknown, "not tested")
	case completed > 0:
		return found(OK, "clients behind a router recently completed %d handshakes", completed)
	case e.tunnelsUntested():
		return found(Unknown, "no connection has tested the tunnels; connect from behind a router, and try again")
	case replies > 0:
		return found(OK, "replies reach the directors' network; no client behind a router has connected recently")
	default:
		return found(Skipped, "no handshake could test it, and no loss is reported")
	}
}

// lostOnNode detects a node whose pods' replies are lost, by a probe or else by the node's status.
func (e *evidence) lostOnNode() (finding, bool) {
	lost := func(node, observed string) (finding, bool) {
		return failure(v1alpha1.ReasonAnswersLost, "%s: %s", node, observed).
			fix(sectionReplies, "Allow the VIP as a source in the node's firewall, its network plugin and its switch port. Until then, drain the node",
				"kubectl lvs drain node/%s", node), true
	}
	working := map[string]bool{}
	for _, h := range e.hops() {
		if h.repliesLost() {
			return lost(h.name, "its "+backends(e.vs)+" reply, but the replies do not arrive")
		}
		if routed := h.fromDirector.Routed; h.tunneled && routed.HalfOpen >= minHalfOpen && routed.Completed == 0 {
			return brokenTunnel(h.name, routed.HalfOpen), true
		}
		working[h.name] = h.fromDirector.VIP == telemetry.Accepted
	}
	for i := range e.state.RealServerNodes {
		node := &e.state.RealServerNodes[i]
		works, inService := working[node.Name]
		listed := !e.isLive && slices.Contains(node.Status.VirtualServers, e.vs.Namespace+"/"+e.vs.Name)
		if c := conditionOf(node.Status.Conditions, v1alpha1.ConditionConnectionsTracked); c.Reason == v1alpha1.ReasonAnswersLost && (listed || inService && !works) {
			return lost(node.Name, c.Message)
		}
	}
	return finding{}, false
}
