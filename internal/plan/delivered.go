package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Node returns the destination of the pod's node.
func (p Delivered) Node(pod netstate.DestinationKey) netstate.DestinationKey {
	node := netstate.DestinationKey{Service: pod.Service, Addr: p.By}
	if pod.Port != 0 {
		node.Port = pod.Service.Port
	}
	return node
}

// addNodeDestinations adds the nodes of those servers that are delivered pods.
func (d *Desired) addNodeDestinations(service netstate.ServiceKey, servers []netstate.DestinationKey) {
	for _, key := range servers {
		if pod, ok := d.Delivered[key]; ok && key.Service == service {
			addToNode(d.State, pod.Node(key), pod.Destination)
		}
	}
}

// collapsePods replaces each delivered pod in want with its node. It reverses ExpandPods.
func (d *Desired) collapsePods(want netstate.State) {
	for key, pod := range d.Delivered {
		if destination, present := want.Destinations[key]; present {
			delete(want.Destinations, key)
			addToNode(want, pod.Node(key), destination)
		}
	}
}

// addToNode adds a pod's weight to its node's destination. LastWeight is summed too, since a
// netstate.Ordered scheduler uses it while the node has weight 0.
func addToNode(to netstate.State, node netstate.DestinationKey, pod netstate.Destination) {
	sum := to.Destinations[node]
	sum.Method = pod.Method
	sum.Weight += pod.Weight
	sum.LastWeight += pod.LastWeight
	if sum.Weight > 0 {
		sum.LastWeight = 0
	}
	to.Destinations[node] = sum
}

// ExpandPods returns the plan and the observation with each node destination replaced by one
// destination for each of its delivered pods. The node's observed weight is distributed among its
// pods, starting with those for which prefer is true. A pod that receives no share counts as absent
// from the kernel, unless its desired weight is 0.
func (d Desired) ExpandPods(have netstate.Observation, prefer func(netstate.DestinationKey) bool) (Desired, netstate.Observation) {
	if len(d.Delivered) == 0 {
		return d, have
	}
	expanded, seen := d, have
	expanded.State.Destinations = maps.Clone(d.State.Destinations)
	seen.Destinations = maps.Clone(have.Destinations)
	if seen.Destinations == nil {
		seen.Destinations = map[netstate.DestinationKey]netstate.Destination{}
	}
	preferred := make(map[netstate.DestinationKey]bool, len(d.Delivered))
	for key := range d.Delivered {
		preferred[key] = prefer(key)
	}
	// The kernel has only the sum of a node's weights, which does not show whose they are. The pods that were up
	// before are the likeliest owners, so they get their shares first.
	pods := slices.SortedFunc(maps.Keys(d.Delivered), func(a, b netstate.DestinationKey) int {
		return cmp.Or(compareBools(!preferred[a], !preferred[b]), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
	})
	for _, key := range pods {
		pod := d.Delivered[key]
		node := pod.Node(key)
		expanded.State.Destinations[key] = pod.Destination
		delete(expanded.State.Destinations, node)
		delete(seen.Destinations, node)
	}
	remaining := map[netstate.DestinationKey]uint32{}
	for _, key := range pods {
		pod := d.Delivered[key]
		node := pod.Node(key)
		observed, present := have.Destinations[node]
		if !present {
			continue
		}
		if _, begun := remaining[node]; !begun {
			remaining[node] = observed.Weight
		}
		part := min(remaining[node], pod.Destination.Weight)
		remaining[node] -= part
		if part > 0 || pod.Destination.Weight == 0 {
			seen.Destinations[key] = netstate.Destination{Method: observed.Method, Weight: part}
		}
	}
	return expanded, seen
}
