package diagnose

import (
	"cmp"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// bypassHint covers the interfaces that agents do not handle: those under the policy Local, and those that the pod's
// annotation network-status omits.
const bypassHint = "if a pod replies on a second interface, as with Multus or a VPN, " +
	"set externalTrafficPolicy to Cluster; if that does not help, use the forwarding method ClusterProxy"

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
	// hasCounters means that the agent has reported counters for the pods, and has responded to the probe.
	hasCounters bool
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
		h.fromAgent, h.hasCounters = e.probes[agent]
		h.hasCounters = h.hasCounters && before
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

// mayBeFiltered reports whether a NetworkPolicy could explain a connection that got no reply.
func (h *hop) mayBeFiltered() bool {
	return h.dropped() || h.silentToAgent() || stalls(h.fromDirector.Routed) || stalls(sum(h.fromDirector.Routed, h.fromDirector.OnLink))
}

func (h *hop) silentToAgent() bool {
	return slices.ContainsFunc(h.fromAgent.Servers, func(s telemetry.ServerProbe) bool { return s.Direct == telemetry.Silent })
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
	var unknown, bypassed []string
	for i := range hops {
		h := &hops[i]
		f, broken := e.brokenHop(h)
		switch policy := e.objects.policyOf(h); {
		case broken && f.problem.Cause == CauseDroppedOnNode && policy != "":
			unknown = append(unknown, "the pods on "+h.name+" do not answer the director, but NetworkPolicy "+policy+
				" admits only some addresses; test from one of them")
		case broken:
			problems = append(problems, f)
		case h.fromDirector.VIP == "" && !h.hasCounters && len(h.fromAgent.Servers) == 0:
			unknown = append(unknown, h.name+" could not be tested")
		case h.fromDirector.VIP == "" && h.silentToAgent() && policy != "":
			unknown = append(unknown, "the pods on "+h.name+" do not answer its agent, but NetworkPolicy "+policy+" admits only some addresses")
		case h.fromDirector.VIP == "":
			bypassed = append(bypassed, "only its own agent has tested "+h.name+", which bypasses the node's firewall and network policies")
		}
	}
	switch {
	case len(problems) > 0:
		return firstOf(problems)
	case len(unknown) > 0:
		return found(Unknown, "%d of %d nodes reach their %s", len(hops)-len(unknown), len(hops), backends(e.vs)).with(unknown...)
	case !e.port.CanProbe():
		return untested(OK, "%d nodes have rules for their %s; only a health check can test a %s port",
			len(hops), backends(e.vs), e.target.Protocol)
	case len(bypassed) > 0:
		return untested(OK, "no director could probe %d of %d nodes", len(bypassed), len(hops)).with(bypassed...).with(unusedTunnels(hops)...)
	default:
		return found(OK, "%d of %[1]d nodes reach their %s", len(hops), backends(e.vs))
	}
}

func (e *evidence) notListening(h *hop, server *telemetry.Server) finding {
	port := server.Address.Port()
	loopback := loopbackOf(e.target.VIP)
	if cluster.SelectedNode(server) != "" {
		f := failure(CauseNotListening, "%s accepts no connection to port %d", nameOf(server), port)
		return e.drain(server, f, "Make the application listen on the node's InternalIP, not only on "+loopback)
	}
	return failure(CausePodNotListening, "%s on %s is Ready, but accepts no connection to port %d", nameOf(server), h.name, port).
		fix(remedy.Node, "Compare the targetPort with the port that the pod listens on, and check that it does not listen only on "+loopback,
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
		silentToAll := reply == telemetry.Silent && h.fromDirector.VIP != telemetry.Accepted && e.objects.policies[pod.Pod] == ""
		if silentToAll && !selectsNodes(e.vs) {
			return e.notListening(h, pod).with(bypassHint), true
		}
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
			do(remedy.Server, "Repair the node", remedy.Drain{Node: h.name}), true
	case h.fromDirector.VIP != telemetry.Accepted && h.fromAgent.ForwardingDisabled && routes:
		return failure(CauseForwardingDisabled, "%s is 0 on %s", setting, h.name).
			do(remedy.Node, "Enable forwarding on "+h.name, remedy.RunOnNode("sysctl -w "+setting+"=1")), true
	case !failed(h.fromDirector.VIP), h.repliesLost():
		return finding{}, false
	case h.tracking.Reason == v1alpha1.ReasonTrackingTableFull:
		return failure(h.tracking.Reason, "%s: %s", h.name, h.tracking.Message).do(remedy.Node, "Enlarge the table on "+h.name,
			remedy.RunOnNode("sysctl -w net.netfilter.nf_conntrack_max=$((2 * $(sysctl -n net.netfilter.nf_conntrack_max)))")), true
	case h.dropped() && selectsNodes(e.vs):
		return failure(CauseDroppedOnNode, "%s translates packets for its own port, but a firewall drops them", h.name).
			do(remedy.Node, "Find the rule on "+h.name+" that drops clients' packets", remedy.ListRules), true
	case h.dropped():
		// The command is no firewall rule, because that could precede and disable Calico's policies.
		return failure(CauseDroppedOnNode, "%s translates packets for its pods, but gets no reply: "+
			"a firewall or a NetworkPolicy drops them, or the pods reply on a second interface", h.name).
			fix(remedy.Node, "Admit the clients' own addresses in the network policies, or let the firewall of "+h.name+" forward to pods",
				"kubectl -n %s describe networkpolicies", e.vs.Namespace).with(bypassHint), true
	default:
		return failure(CauseNotForwarded, "%s does not forward a connection to the VIP to its %s", h.name, backends(e.vs)).
			fix(remedy.Node, "Look for a rule on "+h.name+" that drops the packets before DNAT. "+
				"If there is none, restart the agent, which rewrites its rules",
				"kubectl -n %s delete pod -l app.kubernetes.io/component=realserver --field-selector spec.nodeName=%s", e.state.Operator, h.name), true
	}
}
