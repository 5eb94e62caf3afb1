// Package podstate defines the desired state (Pod) and the observed state (Report) that the
// agent's controller exchanges with package pods. It lets the controller use these types without
// depending on the kernel client.
package podstate

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// Pod is the desired state of one pod.
type Pod struct {
	UID, Namespace, Name string
	// HostNetwork pods share the node's network namespace, and therefore each other's VIPs.
	HostNetwork bool
	// VIPs has no duplicates. A pod without VIPs is reported but not modified.
	VIPs []VIP
}

// VIP is an address to add to a pod's loopback interface.
type VIP struct {
	Addr netip.Addr
	// Linger is how long the address stays after it has left the desired state, so that
	// connections can drain and directors can catch up.
	Linger time.Duration
}

// Union returns each address once, in ascending order, with its longest Linger.
func Union(lists ...[]VIP) []VIP {
	lingers := map[netip.Addr]time.Duration{}
	for _, vip := range slices.Concat(lists...) {
		lingers[vip.Addr] = max(lingers[vip.Addr], vip.Linger)
	}
	var vips []VIP
	for _, addr := range slices.SortedFunc(maps.Keys(lingers), netip.Addr.Compare) {
		vips = append(vips, VIP{Addr: addr, Linger: lingers[addr]})
	}
	return vips
}

// Report is the observed state of one pod.
type Report struct {
	UID, Namespace, Name string
	// Sandbox is the ID of the pod's sandbox, or empty if it has none.
	Sandbox string
	// PodAddresses are the sandbox's addresses, primary first. For a host-network pod they are all
	// addresses of the node except those on lo, sorted.
	PodAddresses []netip.Addr
	// VIPs are the sorted VIPs that the last check found on lo, with ARP suppressed. A VIP leaves
	// this list before it is removed from the pod.
	VIPs []netip.Addr
	// Problem explains in one line why a desired VIP is missing.
	Problem string
	// OwnStack is set if the runtime gives the pod its own network stack, which cannot get a VIP.
	OwnStack bool
	// Complete is set if no desired VIP is missing.
	Complete bool
}
