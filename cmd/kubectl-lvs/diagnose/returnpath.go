package diagnose

import (
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// minHalfOpen is the number of half-open connections, without any completed one, that indicates
// lost replies. Fewer can be handshakes in progress.
const minHalfOpen = 3

// synScanHint qualifies a failure that rests only on half-open connections.
const synScanHint = "a SYN scan looks the same; if those clients can connect, nothing is wrong"

func stalls(h telemetry.Handshakes) bool { return h.HalfOpen >= minHalfOpen && h.Completed == 0 }

func sum(a, b telemetry.Handshakes) telemetry.Handshakes {
	return telemetry.Handshakes{Completed: a.Completed + b.Completed, HalfOpen: a.HalfOpen + b.HalfOpen}
}

func (e *evidence) returnPath() finding {
	if f, lost := e.lostReplies(); lost {
		return f
	}
	var routed, onLink telemetry.Handshakes
	replies := false
	for i := range e.port.Servers {
		server := &e.port.Servers[i]
		if server.Via.IsValid() {
			continue // Its node has the handshakes, and shares the address with a pod in the host network.
		}
		probe := e.probed(server.Address)
		// A standby is a neighbor too. If it connects, the server may only be refusing another one.
		allStall := stalls(sum(probe.Routed, probe.OnLink)) && e.answersFrom() == ""
		if stalls(probe.Routed) || allStall {
			return e.stalledHandshakes(server, probe)
		}
		routed = sum(routed, probe.Routed)
		onLink = sum(onLink, probe.OnLink)
		replies = replies || probe.VIP == telemetry.Accepted
	}
	f := e.withoutLoss(routed, onLink, replies)
	if f.status == OK && !e.target.IsTCP() {
		return untested(OK, "a director cannot see whether %s replies arrive, and no loss is reported", e.target.Protocol)
	}
	return f.with(describeHandshakes("behind a router", routed)...).with(describeHandshakes("on the directors' network", onLink)...)
}

// withoutLoss states how much of the return path the handshakes and the probes' replies have tested.
func (e *evidence) withoutLoss(routed, onLink telemetry.Handshakes, replies bool) finding {
	onlyHalfOpen := func(h telemetry.Handshakes) bool { return h.HalfOpen > 0 && h.Completed == 0 }
	from := e.answersFrom()
	reachesStandby := from != "" && from != e.active
	switch {
	case len(e.probes) == 0:
		return found(Unknown, "not tested")
	case routed.Completed == 0 && e.tunnelsUntested():
		return found(Unknown, "no connection has tested the tunnels; connect from behind a router, and try again")
	case routed.Completed > 0:
		return found(OK, "replies reach clients behind a router")
	case onlyHalfOpen(routed), onlyHalfOpen(onLink):
		return untested(OK, "some clients have not completed their handshakes, which alone shows no fault")
	case replies, reachesStandby, onLink.Completed > 0:
		return found(OK, "replies reach the directors' network; the way to clients behind a router was not tested")
	default:
		return untested(Skipped, "no handshake could test it, and no loss is reported")
	}
}

func describeHandshakes(where string, h telemetry.Handshakes) []string {
	if h == (telemetry.Handshakes{}) {
		return nil
	}
	return []string{fmt.Sprintf("clients %s recently completed %d of %d handshakes", where, h.Completed, h.Completed+h.HalfOpen)}
}

// stalledHandshakes explains a server's half-open connections. IPVS cannot see whether the request or the reply was lost.
func (e *evidence) stalledHandshakes(server *telemetry.Server, probe telemetry.ServerProbe) finding {
	const opened = "recently opened %d connections to %s, and none acknowledged a reply"
	name := nameOf(server)
	halfOpen := sum(probe.Routed, probe.OnLink).HalfOpen
	for _, pod := range e.port.Servers {
		if policy := e.objects.policies[pod.Pod]; policy != "" && pod.Via == server.Address.Addr() {
			return found(Unknown, "clients "+opened, halfOpen, name).with("NetworkPolicy " + policy + " admits only some addresses")
		}
	}
	hints := []string{synScanHint}
	onOtherHost := probeOf(e.probes[directorOn(e.active)], server.Address).MAC != ""
	if onOtherHost && probe.OnLink.Completed == 0 {
		hints = append(hints, antiSpoofingHint)
	}
	onlyRoutedFail := probe.VIP == telemetry.Accepted && probe.OnLink.HalfOpen == 0
	if onlyRoutedFail || probe.OnLink.Completed > 0 {
		return failure(CauseNoReturnRoute, "clients behind a router "+opened, probe.Routed.HalfOpen, name).with(hints...).
			fix(remedy.Replies, "Give "+name+" a route to the clients through a router that accepts the VIP as a source",
				"ip route add CLIENTS via GATEWAY")
	}
	return e.followWithTrace(failure(CauseHandshakesStall, "clients "+opened, halfOpen, name).with(hints...))
}

// followWithTrace completes a failure that the probes cannot locate.
func (e *evidence) followWithTrace(f finding) finding {
	return f.with("a firewall or a NetworkPolicy may drop the packets there, or the replies may be lost").
		fix(remedy.Replies, "Find the hop that loses the packets", "%s --trace", WhyCommand(e.target.String()))
}

// lostReplies detects the losses that have a known place: a node, a tunnel or NAT.
func (e *evidence) lostReplies() (finding, bool) {
	if f, lost := e.lostOnNode(); lost || !e.translatesOrTunnels() {
		return f, lost
	}
	return e.remoteReplies()
}

// lostOnNode detects a node whose pods' replies are lost, by a probe or else by the node's status.
func (e *evidence) lostOnNode() (finding, bool) {
	lost := func(node, observed string) (finding, bool) {
		return failure(v1alpha1.ReasonAnswersLost, "%s: %s", node, observed).
			do(remedy.Replies, "Allow the VIP as a source in the node's firewall, its network plugin and its switch port", remedy.Drain{Node: node}), true
	}
	working := map[string]bool{}
	for _, h := range e.hops() {
		if h.repliesLost() {
			return lost(h.name, "its "+backends(e.vs)+" reply, but the replies do not arrive")
		}
		// The connections that a NetworkPolicy refuses look like lost replies.
		restricted := e.objects.policyOf(&h) != ""
		if routed := h.fromDirector.Routed; h.tunneled && stalls(routed) && !restricted {
			return brokenTunnel(h.name, routed.HalfOpen), true
		}
		working[h.name] = h.fromDirector.VIP == telemetry.Accepted || restricted
	}
	for i := range e.state.RealServerNodes {
		node := &e.state.RealServerNodes[i]
		works, inService := working[node.Name]
		listed := !e.isLive && slices.Contains(node.Status.VirtualServers, e.vs.Namespace+"/"+e.vs.Name)
		unconfirmed := inService && !works
		trustsStatus := listed || unconfirmed
		c := conditionOf(node.Status.Conditions, v1alpha1.ConditionConnectionsTracked)
		if c.Reason == v1alpha1.ReasonAnswersLost && trustsStatus {
			return lost(node.Name, c.Message)
		}
	}
	return finding{}, false
}
