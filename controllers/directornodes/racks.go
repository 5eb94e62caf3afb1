package directornodes

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// addition returns the best eligible node of the emptiest rack, if a director is missing or if replacing one
// would even out the racks.
func (c choice) addition(working, eligible []*corev1.Node) *corev1.Node {
	if len(eligible) == 0 || len(working) > c.count {
		return nil
	}
	best := slices.MinFunc(eligible, func(a, b *corev1.Node) int {
		return cmp.Or(c.inRackOf(a, working)-c.inRackOf(b, working), c.compare(a, b))
	})
	crowded := func(node *corev1.Node) bool {
		return !c.isNeeded(node) && c.inRackOf(node, working) > c.inRackOf(best, working)+1
	}
	if len(working) < c.count || slices.ContainsFunc(working, crowded) {
		return best
	}
	return nil
}

// interleaveRacks puts the first node of each rack before the second of any. Needed nodes stay in front.
func (c choice) interleaveRacks(sorted []*corev1.Node) {
	turn := map[*corev1.Node]int{}
	for i, node := range sorted {
		if !c.isNeeded(node) {
			turn[node] = c.inRackOf(node, sorted[:i])
		}
	}
	slices.SortStableFunc(sorted, func(a, b *corev1.Node) int { return turn[a] - turn[b] })
}

func (c choice) inRackOf(node *corev1.Node, nodes []*corev1.Node) (count int) {
	for _, other := range nodes {
		if other.Labels[c.rackLabel] == node.Labels[c.rackLabel] {
			count++
		}
	}
	return count
}
