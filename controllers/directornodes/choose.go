package directornodes

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// lostAfter is how long a node is not Ready before another one takes its place. Pods are moved
// off a node after the same time.
const lostAfter = 5 * time.Minute

// choice is what nodes are chosen by.
type choice struct {
	// labels are written onto chosen nodes. A node must already have the required ones.
	labels, required map[string]string
	// count is how many are wanted.
	count int
	// suits says whether a node can announce the addresses that there are.
	suits func(node string) bool
	// left says whether there is no director on a node any more.
	left func(node string) bool
	now  time.Time
}

// next returns the node that is to get the labels, or to lose them; nil if there is none.
func (c choice) next(nodes []corev1.Node) (label, unlabel *corev1.Node) {
	var chosen, others []*corev1.Node
	for i := range nodes {
		node := &nodes[i]
		ours := node.Annotations[v1alpha1.AnnotationChosenDirector] != ""
		switch {
		case ours && !c.isLabelled(node):
			return nil, node // A user has changed its labels.
		case ours:
			chosen = append(chosen, node)
		case c.isLabelled(node):
			return nil, nil // A user chooses.
		default:
			others = append(others, node)
		}
	}
	slices.SortFunc(chosen, c.compare)
	works := 0
	for _, node := range chosen {
		if !c.isLost(node) {
			works++
		}
	}
	if works < c.count {
		others = slices.DeleteFunc(others, func(node *corev1.Node) bool { return !c.isFit(node, works > 0) })
		if len(others) > 0 {
			return slices.MinFunc(others, c.compare), nil
		}
		return nil, nil
	}
	for i := len(chosen) - 1; i >= c.count; i-- {
		if c.count > 0 || c.left(chosen[i].Name) {
			return nil, chosen[i]
		}
	}
	return nil, nil
}

// isLabelled reports whether the directors' whole node selector matches a node.
func (c choice) isLabelled(node *corev1.Node) bool {
	return hasAll(node.Labels, c.labels) && hasAll(node.Labels, c.required)
}

// isFit says whether a node can become a director. One that a user has given another value of a label
// is not to. Where others are directors, nor is one that load balancers are to leave out.
func (c choice) isFit(node *corev1.Node, others bool) bool {
	for key := range c.labels {
		if _, there := node.Labels[key]; there {
			return false
		}
	}
	return hasAll(node.Labels, c.required) && isReady(node) && !node.Spec.Unschedulable && node.DeletionTimestamp == nil &&
		node.Labels[corev1.LabelOSStable] == "linux" && (!others || !isExcluded(node)) && c.suits(node.Name)
}

func isExcluded(node *corev1.Node) bool {
	_, excluded := node.Labels[corev1.LabelNodeExcludeBalancers]
	return excluded
}

func isReady(node *corev1.Node) bool { return readiness(node).Status == corev1.ConditionTrue }

func readiness(node *corev1.Node) corev1.NodeCondition {
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			return condition
		}
	}
	return corev1.NodeCondition{}
}

// isLost says whether a node does not come back, as far as anybody can tell.
func (c choice) isLost(node *corev1.Node) bool {
	return node.DeletionTimestamp != nil || !isReady(node) && c.now.Sub(readiness(node).LastTransitionTime.Time) >= lostAfter
}

// compare puts the better node first: one that works, that load balancers may use, and that has been
// Ready for longer.
func (c choice) compare(a, b *corev1.Node) int {
	last := func(is bool) int {
		if is {
			return 1
		}
		return 0
	}
	return cmp.Or(last(c.isLost(a))-last(c.isLost(b)), last(isExcluded(a))-last(isExcluded(b)),
		readiness(a).LastTransitionTime.Compare(readiness(b).LastTransitionTime.Time), cmp.Compare(a.Name, b.Name))
}
