// Package lasthop programs a node to forward connections for VIPs to its own pods by DNAT. This is
// the second half of the forwarding method Node; directors choose the node.
//
// Start with LastHop.Set in lasthop.go. table.go lists the fixed chains and sets, and service.go
// writes the chain of one service. affinity.go and divert.go add session affinity and the path of
// the node's own clients, and ranges.go adds port ranges. egress.go translates the connections that pods
// open. tunnels.go is a separate table that filters
// decapsulated packets, and counters.go is another that counts the traffic of each pod.
package lasthop
