package trace

import (
	"cmp"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Causes that only a trace reports. It shares others with package diagnose.
const (
	CauseNothingArrived      = "NothingArrived"
	CauseAnsweredByOtherHost = "AnsweredByOtherHost"
	CauseDroppedOnDirector   = "DroppedOnDirector"
	CauseServerSilent        = "ServerSilent"
	CauseAsymmetricRoute     = "AsymmetricRoute"
	CausePacketsTooLarge     = "PacketsTooLarge"
	CauseTransferStalled     = "TransferStalled"
	CauseNotLocated          = "NotLocated"
)

const (
	filtersClients = "An anti-spoofing filter of the switch or hypervisor keeps the director from sending with the client's address."
	filtersVIP     = "An anti-spoofing filter of the switch or hypervisor drops packets from the VIP."
	wrongNeighbor  = "The client or its router has a stale or static ARP or NDP entry for the VIP, or another host's."
	blocksTunnel   = "A firewall blocks the IPIP tunnel, which uses the IP protocols 4 and 41."
	oneWayFirewall = "A stateful firewall or a router sees only one direction of the connection, and drops it."
)

func problem(cause string, likely ...string) *Problem {
	return &Problem{Problem: diagnose.Problem{Cause: cause}, LikelyCauses: likely}
}

// also adds a likely cause if it applies.
func (p *Problem) also(applies bool, likely string) *Problem {
	if applies {
		p.LikelyCauses = append(p.LikelyCauses, likely)
	}
	return p
}

// next sets a remedy whose action is a remedy.Runf.
func (p *Problem) next(text, command string, args ...any) *Problem {
	p.remedy = remedy.Remedy{Section: remedy.Trace, Text: text, Action: remedy.Runf(command, args...)}
	return p
}

func (p *Problem) nextOnNode(text string, command remedy.RunOnNode) *Problem {
	p.remedy = remedy.Remedy{Section: remedy.Trace, Text: text, Action: command}
	return p
}

// orProxy offers kube-proxy if that avoids the problem.
func (p *Problem) orProxy(avoids bool) *Problem {
	if avoids {
		p.remedy.Action = remedy.OrProxy{Action: p.remedy.Action}
	}
	return p
}

func (r *route) showRoute() remedy.RunOnNode {
	return remedy.RunOnNode("ip route get " + r.client.Addr().String())
}

func (p *Problem) nextNeighbor(e *evidence) *Problem {
	return p.next("On the client or its router, compare the VIP's ARP or NDP entry with the active Director's status.mac",
		"ip neighbor show %s", e.target.VIP)
}

func (p *Problem) nextTrace(e *evidence, text string) *Problem {
	return p.next(text, "%s --trace --from ADDRESS", diagnose.WhyCommand(e.target.String()))
}

func nothingArrived(e *evidence, othersArrive bool) *Problem {
	if isMisaddressed(e) {
		return problem(CauseNothingArrived, wrongNeighbor).nextNeighbor(e)
	}
	isOnLink := e.sharesNetwork(e.client, e.target.VIP)
	p := problem(CauseNothingArrived).
		also(e.own == nil, "The client uses another port or protocol, such as UDP instead of TCP. The trace sees only "+e.target.String()+".").
		also(isOnLink, "Wi-Fi, a VLAN or a switch's filter keeps the client's packets, or its ARP or NDP requests, from the director.").
		also(e.usesBGP, "The router's BGP import policy rejects the VIP's route.").
		also(!isOnLink, "A router or a firewall blocks the client, or has no route to the VIP.").
		also(isOnLink || !e.usesBGP, wrongNeighbor).
		also(othersArrive, "NAT changes the client's address to one of those that arrived.").
		also(true, "The client's own firewall, VPN or routes keep the packets from the network.")
	switch {
	case isOnLink:
		return p.nextNeighbor(e)
	case othersArrive:
		return p.nextTrace(e, "Trace the address that NAT uses, or a client on the directors' network")
	default:
		return p.next("On the client, find the last router that replies", "traceroute -n %s", e.target.VIP)
	}
}

func notResolved(e *evidence) *Problem {
	director, r := resolution(e)
	if active := e.directors[0]; r.Replies == 0 && director != active {
		return problem(diagnose.CauseNotResolved, "Wi-Fi, a VLAN or a switch's filter keeps the requests from the active director, "+active+".").
			next("Find the interface of "+active+", and check its link", "kubectl get directors.lvs-operator.io -o wide")
	}
	if r.Replies == 0 {
		return problem(diagnose.CauseNotResolved, "No director announces the VIP on "+r.Interface+".").
			next("Compare that interface with the directors'", "kubectl get directors.lvs-operator.io -o wide")
	}
	return problem(diagnose.CauseNotResolved,
		"ARP inspection or port security drops the director's replies.",
		"Another host answers for the VIP too.").
		also(r.From != e.client, "If "+r.From.String()+" is not the client or its router, a router blocks the client or lacks a route.").
		also(r.Requests == 1, "A filter of the switch or hypervisor drops packets for the VIP.").
		nextNeighbor(e)
}

func answeredByOtherHost(e *evidence) *Problem {
	p := problem(CauseAnsweredByOtherHost,
		"Another host has the VIP.",
		"A proxy, a VPN, a firewall or kube-proxy intercepts this machine's connections.")
	if len(e.others()) > 0 && !e.sharesNetwork(e.client, e.target.VIP) {
		return p.also(true, "NAT changes this machine's address and port.").nextTrace(e, "Trace the address that NAT uses")
	}
	return p.nextNeighbor(e)
}

func notLocated(e *evidence, reason string) *Problem {
	return problem(CauseNotLocated, reason).nextTrace(e, "Resolve any warnings, and trace a client outside the cluster")
}

func acknowledgmentLost(r *route) *Problem {
	return problem(CauseAsymmetricRoute, oneWayFirewall).
		next("On "+cmp.Or(r.last.node, r.e.nameOf(r.server))+", check that replies take the requests' router", "ip route get %s", r.client.Addr()).
		orProxy(true)
}

func droppedOnDirector(r *route) *Problem {
	isFirstPacket := len(forwarded(r.director)) == 0
	return problem(CauseDroppedOnDirector, "The firewall of "+r.director.node+" drops or rejects the client's packets.").
		also(isFirstPacket, "The port has no server in service, or its server does not answer ARP or NDP.").
		also(isFirstPacket, "The setting sourceRanges, deniedSources or connectionLimit excludes the client.").
		also(isFirstPacket, "The node has no route to the client, so its reverse path filter drops them.").
		nextOnNode("On "+r.director.node+", look for the rule", remedy.ListRules)
}

func droppedByNetwork(r *route) *Problem {
	isFirstPacket := len(r.delivered()) == 0
	return problem(diagnose.CauseDroppedByNetwork).
		also(r.isTunneled(), blocksTunnel).
		also(!r.isTunneled() && isFirstPacket, filtersClients).
		also(!isFirstPacket, "A stateful filter of the hypervisor drops the director's packets, because replies bypass the director.").
		next("Let the network pass these packets from "+r.director.node+", and trace again", "%s", r.command()).orProxy(true)
}

// command repeats the trace.
func (r *route) command() string {
	command := diagnose.WhyCommand(r.e.target.String()) + " --trace"
	if r.e.own == nil {
		command += " --from " + r.e.client.String()
	}
	return command
}

func droppedOnNode(r *route) *Problem {
	return problem(diagnose.CauseDroppedOnNode,
		"A NetworkPolicy does not admit "+r.client.Addr().String()+". Pods see the client's address.",
		"The firewall of "+r.last.node+" does not forward to pods, or IP forwarding is off.",
		"The node has no route to the pod or to the client, or its conntrack table is full.").
		next("Start with the policies", "kubectl -n %s describe networkpolicies", r.e.namespace)
}

// noAnswer covers a request that was last seen on its way to the server.
func noAnswer(r *route) *Problem {
	refused := len(r.e.everywhere(r.client).toClient().of(refusals...)) > 0 || r.e.own.wasRefused()
	if r.isHidden() && !r.isReset() {
		return lostAfterDirector(r)
	}
	p := problem(CauseServerSilent).
		also(r.delivery == toHost, "The server lacks the VIP or the tunnel, or has no route to the client.").
		also(r.delivery == toHost && r.isTunneled(), blocksTunnel).
		also(r.delivery == toHost && r.isTunneled() && r.e.target.VIP.Is4(), "The server's rp_filter drops the packets that leave the tunnel.").
		also(r.delivery == toHost && !r.isTunneled(), filtersClients).
		also(r.delivery == toHost, filtersVIP).
		also(r.usesNAT(), "The server's route to the client does not use the pool's gateway.").
		also(r.delivery == toNode, "The server routes its replies elsewhere, such as into a VPN or through a second interface.").
		also(true, "A firewall or a policy at the server drops the client's packets, or the application is overloaded.")
	if refused {
		p = problem(diagnose.CauseNotListening,
			"The application does not listen on the target port, or listens only on 127.0.0.1, another address or the other IP family.",
			"A firewall at the server rejects the client.")
	}
	p.also(r.last.node != "" && !r.seesServer(), "The firewall of "+r.last.node+" stops the packets.")
	return p.nextAtServer(r, refused).orProxy(r.delivery == toHost && !refused)
}

func (p *Problem) nextAtServer(r *route, refused bool) *Problem {
	server := r.e.nameOf(r.server)
	switch pod := r.e.servers[r.server].pod; {
	case r.e.proxied:
		return p.also(true, "kube-proxy has no working endpoint.").
			next("Check the Service's endpoints", "kubectl -n %s get endpointslices", r.e.namespace)
	case pod != "" && !refused:
		return p.next("Check the pod's route to the client", "kubectl -n %s exec %s -- ip route get %s", r.e.namespace, pod, r.client.Addr())
	case pod != "":
		return p.next("Compare the targetPort with the pod's port", "kubectl -n %s describe pod %s", r.e.namespace, pod)
	case refused:
		return p.next("List the listening sockets on "+server, "ss -lntup")
	default:
		return p.next("Watch the client's packets on "+server, "tcpdump -eni any host %s", r.client.Addr())
	}
}

// lostAfterDirector covers a director whose forwarding the trace cannot see.
func lostAfterDirector(r *route) *Problem {
	return problem(CauseNotLocated, "The firewall of "+r.director.node+" drops or rejects the client's packets.").
		also(r.e.proxied, "kube-proxy has no working endpoint.").
		also(true, "The server does not answer, or a firewall or a policy protects it.").
		nextOnNode("On "+r.director.node+", look for a rule first", remedy.ListRules)
}

func replyDroppedOnNode(r *route) *Problem {
	return problem(v1alpha1.ReasonAnswersLost,
		r.last.node+" has no route to the client, or its next hop does not answer.",
		"Its firewall or network plugin drops the replies, or changes their source.").
		nextOnNode("Check the route on "+r.last.node, r.showRoute()).orProxy(true)
}

// replyMissing covers a SYN-ACK that the client did not get, after no earlier gap.
func replyMissing(r *route) *Problem {
	replies := r.replies().of(telemetry.SYNACK)
	switch {
	case r.delivery == toHost:
		return noAnswer(r)
	case len(replies) == 0:
		return notLocated(r.e, incompleteCapture)
	case r.isAsymmetric():
		route := "Replies leave through " + strings.Join(replies.interfaces(), ", ") + ", where a router or a VPN may drop them."
		return problem(CauseAsymmetricRoute, route).
			nextOnNode("On "+r.last.node+", route replies through the VIP's network. This shows the present route", r.showRoute()).orProxy(true)
	default:
		return problem(v1alpha1.ReasonAnswersLost, filtersVIP, oneWayFirewall,
			"The client's own firewall or reverse path filter drops the replies.").
			nextOnNode("Check the route on "+r.last.node+", and then the filters along it", r.showRoute()).orProxy(true)
	}
}

func transferStalled(r *route, isLarge bool) *Problem {
	const lost = "A firewall or NAT has forgotten the connection, or one end is gone."
	if !isLarge {
		return problem(CauseTransferStalled, lost).
			next("Compare the idle timeouts of firewalls and of IPVS (ipvs.tcpTimeout) with the application's keepalives, and trace a new connection",
				"%s", r.command())
	}
	return problem(CausePacketsTooLarge,
		"A link has a smaller MTU than its neighbors, or a firewall drops the ICMP errors that report it.", lost).
		next("Give all hosts of a network the same MTU, and let ICMP errors reach the VIP and the client. "+
			"To find the path's MTU, run this on "+cmp.Or(r.last.node, r.director.node), "tracepath -n %s", r.client.Addr())
}
