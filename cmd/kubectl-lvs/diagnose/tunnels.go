package diagnose

import (
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// stepTunnel can fail while all clients are served.
const stepTunnel = "tunnel"

// nodeTunnels evaluates the tunnels to nodes behind a router. It returns false if none is broken or silent.
func (e *evidence) nodeTunnels() (finding, bool) {
	for i := range e.port.Servers {
		pod := &e.port.Servers[i]
		if causeOf(pod) != v1alpha1.ReasonTunnelBroken {
			continue
		}
		f := failure(CauseTunnelBroken, "%s", strings.TrimPrefix(pod.Reason, v1alpha1.ReasonTunnelBroken+": "))
		if pod.Weight == 0 {
			f = f.with(nameOf(pod) + " therefore gets no new connections")
		}
		node := "NODE"
		if known := e.state.NodeOf(pod.Via); known != nil {
			node = known.Name
		}
		return allowTunnel(node, f), true
	}
	for _, h := range e.hops() {
		probe := h.fromDirector
		// Directors count every flow of another protocol as completed, although they see no reply.
		clientsGetReplies := e.target.IsTCP() && sum(probe.Routed, probe.OnLink).Completed > 0
		if probe.Tunnel != telemetry.Silent || clientsGetReplies {
			continue
		}
		// A firewall may drop only the probe, so this is no failure until clients fail too.
		f := found(Unknown, "a probe gets no reply through the tunnel to node %s, and no client has recently completed a handshake there", h.name).
			with("the node must accept IPIP and be able to send from the VIP, which a VPN usually prevents")
		if offer := e.site().ProxyOffer(); offer != "" {
			f = f.with(offer)
		}
		return f, true
	}
	return finding{}, false
}
