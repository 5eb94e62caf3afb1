package diagnose

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// inOtherRack compares a director's network with the active director's, because few users may read the Nodes' labels.
func (e *evidence) inOtherRack(d *v1alpha1.Director) bool {
	i := slices.IndexFunc(e.pool, func(other v1alpha1.Director) bool { return other.Name == e.active })
	if !e.usesBGP || i < 0 {
		return false
	}
	own := cluster.NetworkOf(d)
	active := cluster.NetworkOf(&e.pool[i])
	return own.IsValid() && active.IsValid() && !own.Overlaps(active)
}

// dropRemoteProbes discards the probes from other racks. They cannot reach the active director by its MAC
// address, and they bypass its tunnels.
func (e *evidence) dropRemoteProbes() {
	for i := range e.pool {
		if e.inOtherRack(&e.pool[i]) {
			delete(e.probes, directorOn(e.pool[i].Name))
		}
	}
}

// notAdjacent names a director in another rack that reaches the servers, because clients may then see no fault.
func (e *evidence) notAdjacent(f finding) finding {
	for i := range e.pool {
		d := &e.pool[i]
		port := e.ports.Find(directorOn(d.Name), e.target)
		if port != nil && e.inOtherRack(d) && slices.ContainsFunc(port.Servers, func(s telemetry.Server) bool { return s.Weight > 0 }) {
			return f.with(d.Name + " in another rack reaches the servers, and can forward the VIP; with DR, it is not spread").
				use(e.site().ForReason(v1alpha1.ReasonDifferentNetwork))
		}
	}
	return f
}

func brokenTunnel(node string, halfOpen int) finding {
	return allowTunnel(node, failure(CauseTunnelBroken,
		"clients recently opened %d connections through the tunnel to %s, and none acknowledged a reply", halfOpen, node).with(synScanHint))
}

// silentTunnel explains a standby's failed connection to a node that directors cannot probe directly.
func (e *evidence) silentTunnel(h *hop, observed string) finding {
	if h.counted && h.received > 0 {
		return e.followWithTrace(failure(CauseHandshakesStall, "%s, although packets reach %s through its tunnel", observed, h.name))
	}
	return allowTunnel(h.name, failure(CauseTunnelBroken, "%s, and no packet is known to pass the tunnel to %s", observed, h.name))
}

func allowTunnel(node string, f finding) finding { return f.use(remedy.AllowTunnel(node)) }

func unusedTunnels(hops []hop) (details []string) {
	for i := range hops {
		if h := &hops[i]; h.tunneled && h.fromDirector.Routed.Completed == 0 {
			details = append(details, "the tunnel to "+h.name+" was not tested; connect from behind a router, and try again")
		}
	}
	return details
}
