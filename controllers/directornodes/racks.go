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
	best := c.best(working, eligible)
	crowded := func(node *corev1.Node) bool {
		replaced := append(filter(working, func(other *corev1.Node) bool { return other != node }), best)
		return !c.isNeeded(node) && c.suffice(replaced, node) && c.inRackOf(node, working) > c.inRackOf(best, working)+1
	}
	if len(working) < c.count || slices.ContainsFunc(working, crowded) {
		return best
	}
	return nil
}

func (c choice) best(working, eligible []*corev1.Node) *corev1.Node {
	return slices.MinFunc(eligible, func(a, b *corev1.Node) int {
		return cmp.Or(c.inRackOf(a, working)-c.inRackOf(b, working), c.compare(a, b))
	})
}

// sortByRackSize puts the nodes of the fullest rack last, and otherwise keeps the order.
func (c choice) sortByRackSize(nodes []*corev1.Node) {
	all := slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(a, b *corev1.Node) int { return c.inRackOf(a, all) - c.inRackOf(b, all) })
}

func (c choice) inRackOf(node *corev1.Node, nodes []*corev1.Node) (count int) {
	for _, other := range nodes {
		if other.Labels[c.rackLabel] == node.Labels[c.rackLabel] {
			count++
		}
	}
	return count
}
