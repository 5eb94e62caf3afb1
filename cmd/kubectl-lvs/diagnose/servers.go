package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const suppressARP = "sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2"

// exclusions are the causes for which a server gets no connections.
var exclusions = []string{
	v1alpha1.ReasonNotPrepared, v1alpha1.ReasonOwnNetworkStack, v1alpha1.ReasonNotAdjacent, v1alpha1.ReasonServicePortMismatch,
	v1alpha1.ReasonPodNotUsable, v1alpha1.ReasonRealServerNotAllowed, v1alpha1.ReasonRealServerIsDirector, v1alpha1.ReasonTooLarge,
	v1alpha1.ReasonNoGateway, v1alpha1.ReasonPortNotTranslatable,
}

func (e *evidence) servers() finding {
	if e.port.Proxied {
		return e.proxied()
	}
	all := slices.DeleteFunc(slices.Clone(e.port.Servers), func(s telemetry.Server) bool { return s.Kind != telemetry.RealServer })
	details := describeServers(all)
	ready := e.condition(v1alpha1.ConditionReady)
	up := len(e.inService(telemetry.RealServer))
	switch sorry := e.inService(telemetry.SorryServer); {
	case len(sorry) > 0, !e.isLive && ready.Reason == v1alpha1.ReasonQuorumLost && up == 0:
		return failure(v1alpha1.ReasonQuorumLost, "too few real servers are up, so only the sorry server gets connections").with(details...)
	case slices.ContainsFunc(all, func(s telemetry.Server) bool { return s.Suspect }):
		return found(OK, "%d of %d real servers get connections although their probes fail, which a firewall may cause", up, len(all)).with(details...)
	case up > 0 && e.port.QuorumLost:
		return found(OK, "%d of %d real servers get connections, which is below the quorum", up, len(all)).with(details...)
	case up == 1 && e.vs.Spec.Floating != nil:
		return floating(e.inService(telemetry.RealServer)[0], all).with(details...)
	case up > 0:
		return found(OK, "%d of %d real servers get connections", up, len(all)).with(details...)
	case !e.isLive && ready.Status == metav1.ConditionTrue:
		return found(OK, "%s", ready.Message).with(details...)
	case !e.isLive && ready.Status != metav1.ConditionFalse:
		return found(Unknown, "the status has no result yet")
	default:
		return e.noServer(all).with(details...)
	}
}

// floating names the chosen server, because "1 of 2" would suggest a fault.
func floating(chosen telemetry.Server, all []telemetry.Server) finding {
	var spares []string
	for i := range all {
		if all[i].Spare {
			spares = append(spares, nameOf(&all[i])+" is a spare, and was not tested")
		}
	}
	return found(OK, "%s gets all new connections", nameOf(&chosen)).with(spares...)
}

// describeServers lists the servers that are not up, with the result of each check.
func describeServers(servers []telemetry.Server) (details []string) {
	for i := range servers {
		server := &servers[i]
		if server.State == string(v1alpha1.ObservedUp) {
			continue
		}
		text := fmt.Sprintf("%s is %s: %s", nameOf(server), server.State, server.Reason)
		for _, check := range server.Checks {
			switch {
			case check.Error != "" && strings.Contains(server.Reason, check.Error): // The text has it already.
			case check.Error != "":
				text += fmt.Sprintf("; check %q: %s", check.Name, check.Error)
			default:
				text += fmt.Sprintf("; check %q passes", check.Name)
			}
		}
		details = append(details, text)
	}
	return details
}

// noServer explains why none of the real servers gets connections.
func (e *evidence) noServer(all []telemetry.Server) finding {
	if len(all) == 0 {
		return failure(v1alpha1.ReasonNoRealServers, "the VirtualServer has no real servers of the VIP's address family")
	}
	for _, server := range all {
		if reason := causeOf(&server); slices.Contains(exclusions, reason) {
			return e.refine(failure(reason, "no real server is usable"))
		}
	}
	first := func(state v1alpha1.ObservedState) int {
		return slices.IndexFunc(all, func(s telemetry.Server) bool { return s.State == string(state) })
	}
	if i := first(v1alpha1.ObservedDown); i >= 0 {
		return e.allDown(&all[i])
	}
	if first(v1alpha1.ObservedUnknown) >= 0 || first(v1alpha1.ObservedUp) >= 0 {
		return found(Unknown, "the real servers are not in service yet")
	}
	f := failure(CauseAllDrained, "all real servers are drained, disabled or terminating")
	switch {
	case e.objects.enable != "":
		return f.fix(remedy.NotReady, "Enable one", "%s", e.objects.enable)
	case e.vs.Spec.ServiceName != "":
		return f.fix(remedy.NotReady, "Start a pod, or enable one and give it a weight", "kubectl -n %s get pods -o wide", e.vs.Namespace)
	default:
		return f.do(remedy.NotReady, "Enable one", remedy.SetField{})
	}
}

func (e *evidence) allDown(server *telemetry.Server) finding {
	f := failure(v1alpha1.ReasonAllRealServersDown, "no real server is up")
	if server.Pod == "" || cluster.SelectedNode(server) != "" {
		return f
	}
	text := "Repair the pods"
	if len(e.vs.Spec.HealthChecks) > 0 {
		text += " or the health check. If the check gets no answer, admit the director nodes in the NetworkPolicy. " +
			"Unless the check selects a primary, you can also set whenAllFail to Overrule"
	}
	return f.fix(remedy.NotReady, text, "kubectl -n %s describe pod %s", e.vs.Namespace, server.Pod)
}

func (e *evidence) proxied() finding {
	fromStandby, _ := e.through()
	switch local := e.probes[directorOn(e.active)].Through; {
	case e.objects.addressReady.Reason == v1alpha1.ReasonTrafficPolicyLocal:
		// A probe proves nothing, because proxies exempt connections from nodes from the traffic policy.
		return failure(e.objects.addressReady.Reason, "%s", e.objects.addressReady.Message).use(e.site().ForAddress(v1alpha1.ReasonTrafficPolicyLocal))
	case fromStandby == telemetry.Accepted, local == telemetry.Accepted:
		return found(OK, "kube-proxy on %s accepts connections", e.active)
	case failed(local), e.port.NoEndpoints:
		return failure(v1alpha1.ReasonNoReadyEndpoints, "kube-proxy handles this port, and does not accept a connection on %s", e.active)
	default:
		return found(Unknown, "kube-proxy handles this port, and was not tested")
	}
}

// directServers evaluates the servers that are reached by direct routing.
func (e *evidence) directServers() finding {
	if e.translatesOrTunnels() {
		return e.remoteServers()
	}
	servers := slices.DeleteFunc(e.inService(telemetry.RealServer), func(s telemetry.Server) bool { return s.Via.IsValid() })
	if len(servers) == 0 {
		return found(Skipped, "no server uses direct routing")
	}
	var problems []finding
	accepting, plausible := 0, 0
	for i := range servers {
		probe := e.probed(servers[i].Address)
		switch f, broken := e.brokenServer(&servers[i], probe); {
		case broken:
			problems = append(problems, f)
		case probe.VIP == telemetry.Accepted:
			accepting++
		case probe.Direct == telemetry.Accepted, probe.OtherPort == telemetry.Refused, e.isLive && !e.port.CanProbe() && servers[i].Pod != "":
			plausible++
		}
	}
	problems = append(problems, e.ejectedAtVIP()...)
	switch {
	case len(problems) > 0:
		return firstOf(problems)
	case accepting+plausible < min(len(servers), telemetry.MaxProbedServers):
		return found(Unknown, "%d of %d servers could not be tested", len(servers)-accepting-plausible, len(servers))
	case !e.port.CanProbe():
		return untested(OK, "%d of %d servers have the VIP; only a health check can test their %s port",
			plausible, len(servers), e.target.Protocol)
	case plausible > 0:
		return untested(OK, "%d of %d servers are up, but no director could send them a packet for the VIP", plausible, len(servers))
	default:
		return found(OK, "%d of %d servers accept a connection, and none answers ARP or NDP for the VIP", accepting, len(servers))
	}
}

// ejectedAtVIP returns the faults of the ejected hosts that fail only for the VIP. Unlike a host that is down,
// such a host passes its health checks, and may get clients again without a repair.
func (e *evidence) ejectedAtVIP() (problems []finding) {
	hosts := conditions.EjectedHosts(e.port.Servers)
	for i := range hosts {
		probe := e.probed(hosts[i].Address)
		f, broken := e.brokenServer(&hosts[i], probe)
		if !broken {
			continue
		}
		if probe.Direct == telemetry.Accepted || f.problem.Cause == CauseVIPMissing {
			problems = append(problems, f.with("it is ejected, so the other servers get its connections for now"))
		}
	}
	return problems
}

// firstOf returns the first failure, with the summaries of the others as details.
func firstOf(problems []finding) finding {
	var others []string
	for _, other := range problems[1:] {
		others = append(others, other.observed[0])
	}
	return problems[0].with(others...)
}

func (e *evidence) brokenServer(server *telemetry.Server, p telemetry.ServerProbe) (finding, bool) {
	name := nameOf(server)
	drain := func(f finding, text string) (finding, bool) { return e.drain(server, f, text), true }
	switch hasVIP := p.OtherPort == telemetry.Refused || p.OtherPort == telemetry.Accepted; {
	case p.Absent:
		return drain(failure(CauseServerUnreachable, "%s gets connections, but does not answer ARP or NDP", name),
			"Start the server or correct its address, and add a health check")
	case p.VIP == telemetry.Accepted:
		return finding{}, false
	case p.VIP == telemetry.RoutedBack, p.OtherPort == telemetry.RoutedBack:
		return e.vipMissing(server, failure(CauseVIPMissing, "%s routes packets for the VIP back, so it lacks the VIP on lo", name)), true
	case p.VIP == telemetry.Refused && p.Direct == telemetry.Accepted:
		return drain(failure(CauseNotListeningOnVIP, "%s accepts connections to its own address, but refuses them for the VIP", name),
			"Make the application listen on all addresses")
	case p.VIP == telemetry.Refused, p.VIP == "" && p.Direct == telemetry.Refused:
		return drain(failure(CauseNotListening, "%s refuses connections to port %d", name, e.target.Port), startApplication(e.target.VIP))
	case p.VIP == telemetry.Silent && hasVIP, p.VIP == telemetry.Silent && p.Direct == telemetry.Silent:
		return drain(failure(CauseDroppedOnServer, "%s is up, but does not reply on port %d", name, e.target.Port),
			"Open the port in the server's firewall, also for packets to the VIP")
	case p.VIP == telemetry.Silent:
		return e.vipMissing(server, failure(CauseVIPMissing, "%s replies for its own address, but not for the VIP", name).
			with("it lacks the VIP on lo, or an anti-spoofing filter drops its replies")), true
	default:
		return finding{}, false
	}
}

// loopbackOf names the addresses on which a listener is useless for a VIP.
func loopbackOf(vip netip.Addr) string {
	if vip.Is6() {
		return "::1 or IPv4 addresses"
	}
	return "127.0.0.1"
}

func startApplication(vip netip.Addr) string {
	return "Start the application, check that it does not listen only on " + loopbackOf(vip) + ", and add a health check"
}

// drain completes a failure that only the server's administrator can repair.
func (e *evidence) drain(server *telemetry.Server, f finding, text string) finding {
	return f.do(remedy.Server, text, remedy.Drain{Server: server.Address.Addr()})
}

// hasOnlyDestination reports whether a drain would leave the port without a server.
func (e *evidence) hasOnlyDestination() bool {
	destinations := slices.DeleteFunc(slices.Clone(e.port.Servers), func(s telemetry.Server) bool { return s.Weight == 0 || s.Via.IsValid() })
	hasSpare := slices.ContainsFunc(e.port.Servers, func(s telemetry.Server) bool { return s.Spare })
	return len(destinations) <= 1 && !hasSpare
}

func (e *evidence) vipMissing(server *telemetry.Server, f finding) finding {
	if server.Pod != "" {
		return f.fix(remedy.Server, "Check the agent on the pod's node, which adds the VIP", "kubectl describe realservernodes.lvs-operator.io")
	}
	// "realserver run" with only this VIP would remove the host's other VIPs.
	text := "Add the VIP to realserver's configuration on " + server.Address.Addr().String() + ". Until the next reboot, this has the same effect"
	if e.target.VIP.Is6() {
		return f.fix(remedy.Server, text, "ip address add %s/128 dev lo preferred_lft 0", e.target.VIP)
	}
	return f.fix(remedy.Server, text, suppressARP+" && ip address add %s/32 dev lo", e.target.VIP)
}
