package virtualserver

import "github.com/lvs-operator/lvs-operator/internal/health"

// withoutNodeReplies removes the replies of nodes from check results. A tenant can aim a check at any port of a
// node that it may use, including ports that only other nodes can reach, and reads the result in its status.
func withoutNodeReplies(report func(health.Probe) health.Report, shared *Workloads) func(health.Probe) health.Report {
	return func(probe health.Probe) health.Report {
		found := report(probe)
		if found.LastError != found.RedactedError && shared.cluster.IsInfrastructure(shared.plans.current(), probe.Target.Addr) {
			found.LastError = found.RedactedError
		}
		return found
	}
}
