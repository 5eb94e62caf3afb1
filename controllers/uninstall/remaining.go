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

// strayPatience is how long a Director is waited for that probably nobody removes. A
// director whose pod has just been told to end still does, and one whose Node was
// deleted while its machine runs does 30 s later.
const strayPatience = time.Minute

// fate is who is to remove a Director.
type fate int

const (
	// leaves is one that runs, or is to run: its node is the DaemonSet's.
	leaves fate = iota
	// nodeGone is one whose Node does not exist.
	nodeGone
	// notOurs is one on a node that the DaemonSet does not select: another
	// installation's, or what is left of one that was ours.
	notOurs
)

// fateOf returns who is to remove the Director of a node. Node is nil if it does not
// exist, set if the DaemonSet does not.
func fateOf(node *corev1.Node, set *appsv1.DaemonSet) fate {
	switch {
	case node == nil:
		return nodeGone
	case set != nil && !labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector).Matches(labels.Set(node.Labels)):
		return notOurs
	default:
		return leaves
	}
}

// remaining is what is left of an installation.
type remaining struct {
	// directors and pods are the nodes that still have a director, or pods with
	// VIPs or connections to VIPs, in order.
	directors, pods []string
	// unattended are nodes whose pods have VIPs and no agent that takes them away, in
	// order.
	unattended []string
	// gone and others are nodes with a Director that nobody removes, in order:
	// those that do not exist any more, and those that the DaemonSet does not select.
	gone, others []string
	// labelled are nodes that the manager chose for directors, and has not given back, in order.
	labelled []string
	// orphaned says that the DaemonSet is not there, so that nobody takes it away.
	orphaned bool
}

// remainingOf sorts what is left by who takes it away. An agent does on the nodes that
// are attended.
func remainingOf(directors []v1alpha1.Director, fates map[string]fate, nodes []v1alpha1.RealServerNode, attended func(node string) bool) remaining {
	var left remaining
	for _, director := range directors {
		into := map[fate]*[]string{leaves: &left.directors, nodeGone: &left.gone, notOurs: &left.others}[fates[director.Spec.NodeName]]
		*into = append(*into, director.Spec.NodeName)
	}
	for _, node := range nodes {
		prepared := slices.ContainsFunc(node.Status.Pods, func(pod v1alpha1.PreparedPod) bool { return len(pod.Addresses) > 0 })
		serves := prepared || len(node.Status.VirtualServers) > 0
		// An agent stops listing a VIP before it takes it off, for the sake of directors.
		counts := node.Status.Counts
		busy := counts != nil && counts.NetworkNamespaces != nil && *counts.NetworkNamespaces > 0
		switch name := node.Spec.NodeName; {
		case (serves || busy) && attended(name):
			left.pods = append(left.pods, name)
		case serves:
			left.unattended = append(left.unattended, name)
		}
	}
	for _, names := range [][]string{left.directors, left.pods, left.unattended, left.gone, left.others} {
		slices.Sort(names)
	}
	return left
}

// none says that there is nothing to wait for. Directors that probably nobody removes
// are waited for until patient is over.
func (r remaining) none(patient bool) bool {
	strays := len(r.gone) + len(r.others) + len(r.labelled)
	return len(r.directors) == 0 && len(r.pods) == 0 && (strays == 0 || !patient || r.orphaned)
}

// String says what is left, the directors first: pods wait for them.
func (r remaining) String() string {
	var parts []string
	for _, part := range []struct {
		what  string
		nodes []string
	}{
		{"directors are left on ", r.directors},
		{"pods have VIPs on ", r.pods},
		{"there are Directors of nodes that do not exist: ", r.gone},
		{"there are Directors on nodes that are not the DaemonSet's: ", r.others},
		{"the manager's labels are on ", r.labelled},
	} {
		if len(part.nodes) > 0 {
			parts = append(parts, part.what+strings.Join(part.nodes, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// done says how it ended: never that a node is clean which nobody cleaned up.
func (r remaining) done() string {
	if len(r.gone)+len(r.others)+len(r.unattended)+len(r.labelled) == 0 {
		return "All nodes are as they were found."
	}
	said := "All nodes that have a director are as they were found."
	if len(r.unattended) > 0 {
		said += "\nPods keep VIPs on their lo where no real-server agent runs any more: " + strings.Join(r.unattended, ", ") +
			". They go with the pods: restart these."
	}
	if len(r.gone) > 0 {
		said += "\nPassed over, since they do not exist any more: " + strings.Join(r.gone, ", ") +
			". It is not known what is left on these machines; a reboot takes it away, or director cleanup there. " +
			"kubectl delete their Directors."
	}
	if len(r.others) > 0 {
		said += "\nPassed over, since the DaemonSet does not run there: " + strings.Join(r.others, ", ") +
			". If no other installation's director runs there, run director cleanup there, and kubectl delete the Director."
	}
	if len(r.labelled) > 0 {
		said += "\nNo manager took the directors' labels off " + strings.Join(r.labelled, ", ") + ". Do it with kubectl label node and kubectl annotate node."
	}
	return said
}

// labelled returns the nodes that the manager has given the directors' labels.
func (o Options) labelled(ctx context.Context) ([]string, error) {
	var nodes corev1.NodeList
	if err := o.Client.List(ctx, &nodes); err != nil {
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

// fates returns who is to remove each Director, by its node.
func (o Options) fates(ctx context.Context, directors []v1alpha1.Director, set *appsv1.DaemonSet) (map[string]fate, error) {
	all := map[string]fate{}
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
		all[name] = fateOf(node, set)
	}
	return all, nil
}

// attendance says on which nodes the agents' DaemonSet runs an agent.
func (o Options) attendance(ctx context.Context, nodes []v1alpha1.RealServerNode) (attended func(node string) bool, err error) {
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
	yes := map[string]bool{}
	for _, agent := range nodes {
		var node corev1.Node
		err := o.Client.Get(ctx, types.NamespacedName{Name: agent.Spec.NodeName}, &node)
		if client.IgnoreNotFound(err) != nil {
			return nil, fmt.Errorf("reading node %s: %w", agent.Spec.NodeName, err)
		}
		yes[agent.Spec.NodeName] = err == nil && selector.Matches(labels.Set(node.Labels))
	}
	return func(node string) bool { return yes[node] }, nil
}
