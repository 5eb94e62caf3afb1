package diagnose

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// With NAT and TUN, a director cannot send a probe to one server the way that IPVS would. The evidence
// is a connection to each server's own address, a standby's connection through the VIP, and clients' traffic.

func (e *evidence) translatesOrTunnels() bool {
	method := e.vs.Spec.ForwardingMethod
	return method == v1alpha1.ForwardingMethodNAT || method == v1alpha1.ForwardingMethodTUN
}

// remoteServers replaces directServers.
func (e *evidence) remoteServers() finding {
	servers, accepting := e.inService(telemetry.RealServer), 0
	through, _ := e.through()
	// Behind a tunnel, the application may listen only on the VIP.
	decisive := through != telemetry.Accepted || e.vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodNAT
	for i := range servers {
		server := &servers[i]
		switch reply, port := e.probed(server.Address).Direct, cmp.Or(server.Address.Port(), e.target.Port); {
		case reply == telemetry.Accepted:
			accepting++
		case reply == telemetry.Refused && decisive:
			return e.drain(server, failure(CauseNotListening, "%s refuses connections to port %d", nameOf(server), port),
				startApplication(e.target.VIP))
		case reply == telemetry.Silent && decisive:
			return e.drain(server, failure(CauseServerUnreachable, "%s does not reply on port %d", nameOf(server), port), "Start the server, or open its firewall")
		}
	}
	switch {
	case !e.port.CanProbe():
		return untested(Skipped, "only a health check can test the servers of %s", e.port.Name())
	case accepting < min(len(servers), telemetry.MaxProbedServers):
		return found(Unknown, "%d of %d servers could not be tested", len(servers)-accepting, len(servers))
	default:
		return found(OK, "%d of %d servers accept a connection to their own address", accepting, len(servers))
	}
}

// remoteReplies detects lost replies: by a director's own diagnosis, or else by handshakes.
func (e *evidence) remoteReplies() (finding, bool) {
	for _, server := range e.port.Servers {
		cause := causeOf(&server)
		message := strings.TrimPrefix(server.Reason, cause+": ")
		switch cause {
		case v1alpha1.ReasonNoReply:
			return e.noReply(message), true
		case v1alpha1.ReasonRepliesDropped, v1alpha1.ReasonFTPHelperLoaded:
			f := failure(cause, "%s", message)
			if server.Command != "" {
				f = f.do(remedy.NAT, "Run this on each director's node", remedy.RunOnNode(server.Command))
			}
			return f, true
		}
	}
	if i := slices.IndexFunc(e.port.Servers, func(s telemetry.Server) bool {
		return stalls(e.probed(s.Address).Routed)
	}); i >= 0 {
		return e.noReply("clients' connections to " + nameOf(&e.port.Servers[i]) + " do not complete their handshakes").with(synScanHint), true
	}
	reply, from := e.through()
	if chain, _ := e.chainForStandby(from); failed(reply) && !drops(chain) {
		return e.noReply("a connection from " + from + " through " + e.active + " fails"), true
	}
	return finding{}, false
}

// tunnelsUntested reports whether the method is TUN and no probe has reached a server. A director
// answers a standby's probe of a marked service itself.
func (e *evidence) tunnelsUntested() bool {
	reply, _ := e.through()
	reached := reply == telemetry.Accepted && !e.port.Marked
	return e.vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodTUN && !reached
}

func (e *evidence) noReply(observed string) finding {
	if e.vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodTUN {
		return failure(CauseTunnelBroken, "%s", observed).fix(remedy.NAT,
			"Allow IPIP to the servers and the VIP as a source from them, and set up the tunnel on each", "realserver run --vip %s --tunnel --tunnel-from DIRECTORS", e.target.VIP)
	}
	f := failure(v1alpha1.ReasonNoReply, "%s", observed)
	if nat := e.vs.Spec.NAT; nat != nil && nat.ClientAddress == v1alpha1.ClientAddressMasqueraded {
		return f.do(remedy.NAT, "Find the rule on "+e.active+" that drops forwarded replies", remedy.ListRules)
	}
	return f.with(antiSpoofingHint,
		"if the server's route is correct, check the director's FORWARD chain in iptables-legacy, which directors cannot read")
}

// replyInterface returns the interface on which the replies of a port's servers arrive, or "all".
func replyInterface(pool []v1alpha1.Director, port *telemetry.Port) string {
	if len(pool) == 0 || len(port.Servers) == 0 {
		return "all"
	}
	link := pool[0].Status.Interface
	for _, secondary := range pool[0].Status.SecondaryInterfaces {
		for _, address := range secondary.Addresses {
			if network, _ := netip.ParsePrefix(address); network.Contains(port.Servers[0].Address.Addr()) {
				link = secondary.Name
			}
		}
	}
	return link
}
