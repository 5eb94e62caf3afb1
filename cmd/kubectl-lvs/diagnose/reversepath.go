package diagnose

import (
	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// filteredClients detects a reverse path filter that drops clients' connections. It precedes the other evidence
// of the firewall, because such a filter fails only the probes that IPVS sends to one node.
func filteredClients(e *evidence) (finding, bool) {
	probe, probed := e.probes[directorOn(e.active)]
	if filter := probe.ReversePath; filter != (telemetry.Filter{}) && !filter.OnlyLocalClients {
		return filteredOn(e.active, filter), true
	}
	for _, h := range e.hops() {
		if e.target.VIP.Is6() && h.tracking.Reason == v1alpha1.ReasonReversePathFiltered {
			return failure(h.tracking.Reason, "%s: %s", h.name, h.tracking.Message).
				fix(sectionReversePath, "Follow the message on "+h.name+", and check ConnectionsTracked",
					"kubectl describe realservernode %s", h.name), true
		}
	}
	if probed {
		return finding{}, false
	}
	return filteredInStatus(e, v1alpha1.ReasonReversePathFiltered)
}

// filteredElsewhere detects a filter that affects the directors' own clients, or the pods of a standby once it forwards.
func filteredElsewhere(e *evidence) (finding, bool) {
	var worst telemetry.Filter
	var node string
	for i := range e.pool {
		if filter := e.probes[directorOn(e.pool[i].Name)].ReversePath; filter.Precedes(worst) {
			worst = filter
			node = e.pool[i].Name
		}
	}
	_, probed := e.probes[directorOn(e.active)]
	switch {
	case node == "" && probed:
		return finding{}, false
	case node == "":
		return filteredInStatus(e, v1alpha1.ReasonLocalClientsFiltered)
	case worst.OnlyLocalClients:
		return filteredOn(node, worst).with("clients on other hosts are not affected"), true
	default:
		return filteredOn(node, worst).with(node + " is a standby, so this applies after a takeover, or if BGP sends it traffic"), true
	}
}

func filteredInStatus(e *evidence, reason string) (finding, bool) {
	ready := e.condition(v1alpha1.ConditionReady)
	if ready.Reason != reason || !e.target.VIP.Is6() {
		return finding{}, false
	}
	return failure(reason, "%s", ready.Message).
		fix(sectionReversePath, "Follow the message, and check Ready", "%s", e.kubectl("describe")), true
}

func filteredOn(node string, filter telemetry.Filter) finding {
	return failure(conditions.FilterFailure(filter).Reason, "%s", filter.Message).
		fix(sectionReversePath, "Change the filter on "+node+", and on the other directors", "%s", filter.Command)
}
