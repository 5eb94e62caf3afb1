package virtualserver

import (
	"cmp"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// filteredNodes returns the IPv6 services with a pod on a node whose agent reports a reverse path filter for the VIP.
// The node stays in the plan, because the filter may pass some clients.
func filteredNodes(nodes map[string]plan.Node, desired *plan.Desired) map[netstate.ServiceKey]telemetry.Filter {
	if !desired.Key.Addr.Is6() {
		return nil
	}
	byAddress := map[netip.Addr]telemetry.Filter{}
	for _, node := range nodes {
		filter, affected := node.Filters[desired.Key.Addr]
		if !affected {
			continue
		}
		for _, addr := range node.Addresses {
			byAddress[addr] = filter
		}
	}
	if len(byAddress) == 0 {
		return nil
	}
	filtered := map[netstate.ServiceKey]telemetry.Filter{}
	for key, pod := range desired.Delivered {
		// A tunnel leads to the node's own address instead of a delivery address.
		filter := byAddress[cmp.Or(desired.Nodes[pod.By], pod.By)]
		if pod.Destination.Weight > 0 && filter.Precedes(filtered[key.Service]) {
			filtered[key.Service] = filter
		}
	}
	return filtered
}
