package uninstall

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// strayTimeout is how long to wait for a Director that probably has no process to remove it. A
// terminating pod still does, and so does a running director 30 s after its Node was deleted.
const strayTimeout = time.Minute

// placement is where a Director is, relative to the DaemonSet.
type placement int

const (
	// selected: the DaemonSet runs a director on the node, which removes the object.
	selected placement = iota
	// nodeGone: the Node does not exist.
	nodeGone
	// notSelected: the Director belongs to another installation, or is a leftover.
	notSelected
)

// placementOf classifies a Director's node. node and set are nil if they do not exist.
func placementOf(node *corev1.Node, set *appsv1.DaemonSet) placement {
	switch {
	case node == nil:
		return nodeGone
	case set != nil && !labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector).Matches(labels.Set(node.Labels)):
		return notSelected
	default:
		return selected
	}
}

// remaining lists, by sorted node names, what is left of an installation.
type remaining struct {
	// directors have a Director. pods have pods with VIPs or with connections to VIPs.
	directors, pods []string
	// withoutAgent have pods with VIPs, but no agent to remove them.
	withoutAgent []string
	// gone and others have a Director with the placement nodeGone and notSelected.
	gone, others []string
	// labeled still have the manager's director labels.
	labeled []string
	// orphaned means that the DaemonSet does not exist, so nothing will clean up.
	orphaned bool
}

// remainingOf classifies the Directors and RealServerNodes that still exist.
func remainingOf(directors []v1alpha1.Director, placements map[string]placement, nodes []v1alpha1.RealServerNode, hasAgent func(node string) bool) remaining {
	var left remaining
	for _, director := range directors {
		into := map[placement]*[]string{selected: &left.directors, nodeGone: &left.gone, notSelected: &left.others}[placements[director.Spec.NodeName]]
		*into = append(*into, director.Spec.NodeName)
	}
	for _, node := range nodes {
		prepared := slices.ContainsFunc(node.Status.Pods, func(pod v1alpha1.PreparedPod) bool { return len(pod.Addresses) > 0 })
		hasVIPs := prepared || len(node.Status.VirtualServers)+len(node.Status.Egress) > 0
		// An agent stops listing a VIP before it removes it, so that directors stop sending first. If the
		// uninstallation ended then, Helm would delete the agent and the VIP would stay, so the count must reach 0 too.
		counts := node.Status.Counts
		busy := counts != nil && counts.NetworkNamespaces != nil && *counts.NetworkNamespaces > 0
		switch name := node.Spec.NodeName; {
		case (hasVIPs || busy) && hasAgent(name):
			left.pods = append(left.pods, name)
		case hasVIPs:
			left.withoutAgent = append(left.withoutAgent, name)
		}
	}
	for _, names := range [][]string{left.directors, left.pods, left.withoutAgent, left.gone, left.others} {
		slices.Sort(names)
	}
	return left
}

// finished reports whether there is nothing left to wait for. Stray Directors and labels count only
// while waitForStrays is set.
func (r remaining) finished(waitForStrays bool) bool {
	strays := len(r.gone) + len(r.others) + len(r.labeled)
	return len(r.directors) == 0 && len(r.pods) == 0 && (strays == 0 || !waitForStrays || r.orphaned)
}

// String describes what is left. Directors come first, because pods wait for them.
func (r remaining) String() string {
	var parts []string
	for _, part := range []struct {
		what  string
		nodes []string
	}{
		{"directors remain on ", r.directors},
		{"pods have VIPs on ", r.pods},
		{"Directors remain for nodes that do not exist: ", r.gone},
		{"Directors remain on nodes that the DaemonSet does not select: ", r.others},
		{"the manager's labels are on ", r.labeled},
	} {
		if len(part.nodes) > 0 {
			parts = append(parts, part.what+strings.Join(part.nodes, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// summary returns the final message. It never calls a skipped node clean.
func (r remaining) summary() string {
	if len(r.gone)+len(r.others)+len(r.withoutAgent)+len(r.labeled) == 0 {
		return "All nodes are cleaned up."
	}
	output := "All nodes that have a director are cleaned up."
	if len(r.withoutAgent) > 0 {
		output += "\nPods keep VIPs on lo on these nodes, which no longer run a real-server agent: " + strings.Join(r.withoutAgent, ", ") +
			". Restart the pods to remove the VIPs."
	}
	if len(r.gone) > 0 {
		output += "\nSkipped nodes that no longer exist: " + strings.Join(r.gone, ", ") +
			". Their state is unknown. Reboot them or run director cleanup there, and delete their Directors with kubectl."
	}
	if len(r.others) > 0 {
		output += "\nSkipped nodes that the DaemonSet does not select: " + strings.Join(r.others, ", ") +
			". Unless another installation's director runs there, run director cleanup there, and delete their Directors with kubectl."
	}
	if len(r.labeled) > 0 {
		output += "\nNo manager removed the director labels from " + strings.Join(r.labeled, ", ") + ". Remove them with kubectl label node and kubectl annotate node."
	}
	return output
}

// labeledNodes returns the nodes that the manager has labeled as directors.
func (o Options) labeledNodes(ctx context.Context) ([]string, error) {
	var nodes corev1.NodeList
	if err := o.list(ctx, &nodes); err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	var names []string
	for i := range nodes.Items {
		if nodes.Items[i].Annotations[v1alpha1.AnnotationChosenDirector] != "" {
			names = append(names, nodes.Items[i].Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// placements returns the placement of each Director, by node.
func (o Options) placements(ctx context.Context, directors []v1alpha1.Director, set *appsv1.DaemonSet) (map[string]placement, error) {
	all := map[string]placement{}
	for _, director := range directors {
		name := director.Spec.NodeName
		node := &corev1.Node{}
		err := o.Client.Get(ctx, types.NamespacedName{Name: name}, node)
		switch {
		case apierrors.IsNotFound(err):
			node = nil
		case err != nil:
			return nil, fmt.Errorf("reading node %s: %w", name, err)
		}
		all[name] = placementOf(node, set)
	}
	return all, nil
}

// agentNodes returns a function that reports whether a node runs a real-server agent.
func (o Options) agentNodes(ctx context.Context, nodes []v1alpha1.RealServerNode) (hasAgent func(node string) bool, err error) {
	everywhere := func(string) bool { return true }
	if o.Agents.Name == "" {
		return everywhere, nil
	}
	var set appsv1.DaemonSet
	if err := o.Client.Get(ctx, o.Agents, &set); err != nil {
		return func(string) bool { return false }, client.IgnoreNotFound(err)
	}
	selector := labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector)
	if selector.Empty() {
		return everywhere, nil
	}
	running := map[string]bool{}
	for _, agent := range nodes {
		var node corev1.Node
		err := o.Client.Get(ctx, types.NamespacedName{Name: agent.Spec.NodeName}, &node)
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading node %s: %w", agent.Spec.NodeName, err)
		}
		running[agent.Spec.NodeName] = err == nil && selector.Matches(labels.Set(node.Labels))
	}
	return func(node string) bool { return running[node] }, nil
}
