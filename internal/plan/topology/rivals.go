package topology

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// Rivals finds the nodes that directors cannot tell apart.
type Rivals struct {
	nodes map[string]Node
	// byAddress and byDelivery have sorted names.
	byAddress, byDelivery map[netip.Addr][]string
}

// Rivals indexes nodes by name.
func (t Topology) Rivals(nodes map[string]Node) *Rivals {
	r := &Rivals{nodes: nodes, byAddress: map[netip.Addr][]string{}, byDelivery: map[netip.Addr][]string{}}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		addr := t.RouteTo(nodes[name]).Addr
		r.byAddress[addr] = append(r.byAddress[addr], name)
		for _, to := range t.Deliveries(nodes[name]) {
			r.byDelivery[to] = append(r.byDelivery[to], name)
		}
	}
	return r
}

// Problem returns why a node's route may lead to another node, or "". Nodes with equal addresses are one machine
// before and after a replacement, so only the earlier one has a problem.
func (r *Rivals) Problem(name string, route Route) string {
	for _, other := range r.byAddress[route.Addr] {
		if r.nodes[other].ReadySince.After(r.nodes[name].ReadySince) {
			return fmt.Sprintf("node %s now has the address %s of node %s; delete that Node if it was replaced", other, route.Addr, name)
		}
	}
	for _, other := range r.byDelivery[route.Delivery] {
		if !slices.Contains(r.byAddress[route.Addr], other) {
			return fmt.Sprintf("the addresses of nodes %s and %s differ only in the first 4 bits, which directors ignore; renumber one node",
				min(name, other), max(name, other))
		}
	}
	return ""
}
