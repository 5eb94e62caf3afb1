package virtualserver

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// withoutNodeReplies removes the replies of nodes from check results. A tenant can aim a check at any port of a
// node that it may use, including ports that only other nodes can reach, and reads the result in its status.
func withoutNodeReplies(report func(health.Probe) health.Report, shared *Shared) func(health.Probe) health.Report {
	return func(probe health.Probe) health.Report {
		found := report(probe)
		if found.LastError != found.RedactedError && isInfrastructure(shared, probe.Target.Addr) {
			found.LastError = found.RedactedError
		}
		return found
	}
}

// isInfrastructure reports whether a connection to the address ends at a node, a gateway or the API server. A VIP
// is a local address of every director.
func isInfrastructure(shared *Shared, addr netip.Addr) bool {
	site := shared.plans.currentSite()
	_, reserved := shared.cluster.WithoutWorkloads(site, site.Pool, netstate.Key{}).Reserved[addr]
	return reserved || len(shared.cluster.Servers.WithVIP(site.Pool, netstate.Key{Addr: addr})) > 0
}
