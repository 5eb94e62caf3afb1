package diagnose

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// filteredClients detects a reverse path filter that drops clients' connections. It precedes the other evidence
// of the firewall, because such a filter fails only the probes that IPVS sends to one node.
func (e *evidence) filteredClients() (finding, bool) {
	probe, probed := e.probes[directorOn(e.active)]
	if probe.ReversePath.DropsAll() {
		return filteredOn(e.active, probe.ReversePath), true
	}
	for _, h := range e.hops() {
		if h.filter.DropsAll() {
			return failure(v1alpha1.ReasonReversePathFiltered, "%s", h.filter.Message).
				fix(remedy.ReversePath, "Follow the message on "+h.name+", and check status.reversePathFilters",
					"kubectl describe realservernodes.lvs-operator.io %s", h.name), true
		}
	}
	ready := e.condition(v1alpha1.ConditionReady)
	if probed || ready.Reason != v1alpha1.ReasonReversePathFiltered || !e.target.VIP.Is6() {
		return finding{}, false
	}
	return failure(ready.Reason, "%s", ready.Message), true
}

// filteredElsewhere reports the other filters. They are only notes, unless they are known to affect the client now.
func (e *evidence) filteredElsewhere() (finding, bool) {
	notes := e.possibleFilters()
	advertised := e.usesBGP && e.policy.Announce != v1alpha1.AnnounceL2
	for i := range e.pool {
		node := e.pool[i].Name
		switch filter := e.probes[directorOn(node)].ReversePath; {
		case filter.OnlyLocalClients && !filter.Uncertain && node == e.objects.clientNode:
			return filteredOn(node, filter).with("clients on other hosts are not affected"), true
		case filter.OnlyLocalClients:
			notes = append(notes, noteOn(filter))
		case filter.DropsAll() && advertised:
			return filteredOn(node, filter).with(node + " is a standby, but BGP can send it traffic"), true
		case filter.DropsAll():
			notes = append(notes, node+" is a standby; after a takeover, "+noteOn(filter))
		}
	}
	_, probed := e.probes[directorOn(e.active)]
	ready := e.condition(v1alpha1.ConditionReady)
	warns := ready.Reason == v1alpha1.ReasonLocalClientsFiltered || ready.Reason == v1alpha1.ReasonPossiblyFiltered
	if len(notes) == 0 && !probed && warns && e.target.VIP.Is6() {
		notes = append(notes, ready.Reason+": "+ready.Message)
	}
	return found(OK, "note: a filter can drop the traffic of some clients").with(notes...), len(notes) > 0
}

// possibleFilters describes the filters that may drop the connections of clients on other hosts.
func (e *evidence) possibleFilters() (notes []string) {
	var filters []telemetry.Filter
	for i := range e.pool {
		filters = append(filters, e.probes[directorOn(e.pool[i].Name)].ReversePath)
	}
	for _, h := range e.hops() {
		filters = append(filters, h.filter)
	}
	for _, filter := range filters {
		if filter.Uncertain && !filter.OnlyLocalClients {
			notes = append(notes, noteOn(filter))
		}
	}
	return notes
}

// noteOn includes the remedy, with which a filter's message ends.
func noteOn(filter telemetry.Filter) string {
	return conditions.FilterFailure(filter).Reason + ": " + filter.Message
}

func filteredOn(node string, filter telemetry.Filter) finding {
	return failure(conditions.FilterFailure(filter).Reason, "%s", filter.Message).
		do(remedy.ReversePath, "Change the filter on "+node+", and on the other directors", remedy.RunOnNode(filter.Command))
}

// filteredClientNode returns the client's node if that is a director that filters its own clients, or "".
// It recognizes a pod only if the user may list pods in all namespaces.
func filteredClientNode(ctx context.Context, api client.Reader, e *evidence) string {
	if !e.client.IsValid() {
		return ""
	}
	for i := range e.pool {
		director := &e.pool[i]
		if !e.probes[directorOn(director.Name)].ReversePath.OnlyLocalClients {
			continue
		}
		isClient := func(prefix string) bool { return strings.HasPrefix(prefix, e.client.String()+"/") }
		if slices.ContainsFunc(director.Status.Addresses, isClient) || hasPodAt(ctx, api, director.Name, e.client) {
			return director.Name
		}
	}
	return ""
}

func hasPodAt(ctx context.Context, api client.Reader, node string, addr netip.Addr) bool {
	var pods corev1.PodList
	if api.List(ctx, &pods, client.MatchingFields{"spec.nodeName": node}) != nil {
		return false
	}
	return slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
		return pod.Spec.NodeName == node && slices.Contains(pod.Status.PodIPs, corev1.PodIP{IP: addr.String()})
	})
}
