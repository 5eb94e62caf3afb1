package snapshot

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// controlPlane describes the API server's VIP for a snapshot. The caller holds n.mu.
func (n *NodeStore) controlPlane(s *plan.Snapshot, site *Site) plan.ControlPlane {
	found := plan.ControlPlane{ControlPlane: site.ControlPlane}
	addresses := site.ControlPlane.Addresses(s.VirtualServers)
	if len(addresses) == 0 || s.Pool == nil {
		return found
	}
	found.Transferable = map[netip.Addr][]string{}
	gateways := slices.Concat(site.Gateways, parsed.Gateways(s.Pool))
	for _, addr := range addresses {
		if holders, essential := n.holdersOf(addr, site); !essential && !slices.Contains(gateways, addr) {
			found.Transferable[addr] = holders
		}
	}
	return found
}

// holdersOf returns the sorted nodes that have an address, and whether one of them depends on it. It ignores
// the Nodes' own status: any kubelet may list any address there, and K3s lists the VIP as an ExternalIP.
func (n *NodeStore) holdersOf(addr netip.Addr, site *Site) (holders []string, essential bool) {
	if slices.Contains(site.Own, addr) {
		holders = append(holders, site.Node)
	}
	for name := range n.nodes {
		for _, host := range []hostAddresses{n.directors[name].host, n.agents[name].host} {
			if !slices.Contains(host.addrs, addr) {
				continue
			}
			essential = essential || host.dependsOn(addr)
			if name != site.Node {
				holders = append(holders, name)
			}
		}
	}
	slices.Sort(holders)
	return slices.Compact(holders), essential
}

// dependsOn reports whether an address is the host's only one on a network.
func (h hostAddresses) dependsOn(addr netip.Addr) bool {
	onNetwork := slices.ContainsFunc(h.networks, func(network netip.Prefix) bool { return network.Contains(addr) })
	return onNetwork && len(h.beside([]netip.Addr{addr})) == 0
}

// beside returns the host's other addresses on the networks of some addresses. They stand in for an InternalIP that
// is a VIP: a kubelet without --node-ip reports the newest IPv6 address.
func (h hostAddresses) beside(addrs []netip.Addr) (others []netip.Addr) {
	for _, other := range h.addrs {
		shared := func(network netip.Prefix) bool {
			return network.Contains(other) && slices.ContainsFunc(addrs, network.Contains)
		}
		if !slices.Contains(addrs, other) && slices.ContainsFunc(h.networks, shared) {
			others = append(others, other)
		}
	}
	return others
}

// ControlPlaneProblem returns why the directors of a pool cannot be the only owner of the API server's VIP, or "".
func (n *NodeStore) ControlPlaneProblem(pool string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	problem := "no control plane node has a Ready director, so the VIP would not return after a power failure"
	for _, name := range slices.Sorted(maps.Keys(n.directors)) {
		director := n.directors[name]
		_, onControlPlane := n.nodes[name].server.Labels[v1alpha1.LabelControlPlane]
		switch {
		case director.pool != pool:
		case director.needsVIP:
			return fmt.Sprintf("director %s does not report the flag --control-plane; wait for the rollout, or set controlPlane.address", name)
		case onControlPlane && director.notReady == "":
			problem = ""
		}
	}
	return problem
}
