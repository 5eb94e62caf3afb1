package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

const (
	// selectorTimeout bounds the requests that determine whether another agent will run here. The
	// node may be busy, and the kernel keeps forwarding in the meantime.
	selectorTimeout = 10 * time.Second
	// withdrawalDelay is the time that directors get to see the cleared status.
	withdrawalDelay = 3 * time.Second
	// cleanupTimeout bounds the whole cleanup. It is below the pod's terminationGracePeriodSeconds.
	cleanupTimeout = 25 * time.Second
)

// nodeCleaner undoes the agent's changes to a node that its DaemonSet no longer selects. No later
// agent would do so.
type nodeCleaner struct {
	api client.Client
	// pod is the agent's own pod. An empty name disables the cleanup.
	pod     types.NamespacedName
	node    string
	restore []func(context.Context) error
	delay   time.Duration
	log     *slog.Logger
}

// run restores the node, or leaves it configured for the next agent.
func (c *nodeCleaner) run(ctx context.Context) error {
	if c.pod.Name == "" {
		return nil
	}
	selectorCtx, cancel := context.WithTimeout(ctx, selectorTimeout)
	defer cancel()
	if deselected, err := c.deselected(selectorCtx); err != nil || !deselected {
		return err
	}
	c.log.Info("Cleaning up the node, because the DaemonSet no longer selects it")
	// Directors send to this node for as long as its status lists pods. The status is therefore cleared first, and
	// the rules stay until the directors have had time to see that.
	node := &v1alpha1.RealServerNode{Name: c.node}
	const cleared = `{"status":{"virtualServers":null,"handedOnPods":null,"pods":null,"egress":null}}`
	clearStatus := client.RawPatch(types.MergePatchType, []byte(cleared))
	if err := c.api.Status().Patch(ctx, node, clearStatus); client.IgnoreNotFound(err) != nil {
		// Directors keep sending, so the node must keep forwarding.
		return fmt.Errorf("clearing the status of RealServerNode %s: %w", c.node, err)
	}
	select {
	case <-time.After(c.delay):
	case <-ctx.Done():
	}
	var errs error
	for _, restore := range c.restore {
		errs = errors.Join(errs, restore(ctx))
	}
	return errs
}

// deselected reports whether the agent's DaemonSet exists and no longer selects this node, and the
// API server's VIP does not need the node's rules.
func (c *nodeCleaner) deselected(ctx context.Context) (bool, error) {
	var pod corev1.Pod
	if err := c.api.Get(ctx, c.pod, &pod); err != nil {
		return false, fmt.Errorf("reading this agent's pod: %w", err)
	}
	owner := metav1.GetControllerOf(&pod)
	if owner == nil || owner.Kind != "DaemonSet" {
		return false, nil
	}
	var set appsv1.DaemonSet
	err := c.api.Get(ctx, types.NamespacedName{Namespace: c.pod.Namespace, Name: owner.Name}, &set)
	if apierrors.IsNotFound(err) {
		return false, nil // The DaemonSet is being replaced, or an uninstallation cleans up.
	}
	if err != nil {
		return false, fmt.Errorf("reading this agent's DaemonSet: %w", err)
	}
	var node corev1.Node
	if err := c.api.Get(ctx, types.NamespacedName{Name: c.node}, &node); err != nil {
		return false, fmt.Errorf("reading node %s: %w", c.node, err)
	}
	selector := labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector)
	if !set.DeletionTimestamp.IsZero() || selector.Matches(labels.Set(node.Labels)) {
		return false, nil
	}
	if !metav1.HasLabel(node.ObjectMeta, v1alpha1.LabelControlPlane) {
		return true, nil
	}
	needed, err := c.controlPlaneNeedsRules(ctx, selector)
	return !needed, err
}

// controlPlaneNeedsRules reports whether the agents' new selector would leave the API server's VIP without a real server.
func (c *nodeCleaner) controlPlaneNeedsRules(ctx context.Context, agents labels.Selector) (bool, error) {
	controlPlane := admission.ControlPlane{Namespace: c.pod.Namespace}
	var vs v1alpha1.VirtualServer
	if err := c.api.Get(ctx, controlPlane.Name(), &vs); err != nil || !controlPlane.IsInUse(&vs) {
		return false, client.IgnoreNotFound(err)
	}
	var nodes corev1.NodeList
	if err := c.api.List(ctx, &nodes, client.HasLabels{v1alpha1.LabelControlPlane}); err != nil {
		return false, fmt.Errorf("listing the control plane nodes: %w", err)
	}
	return !slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool { return agents.Matches(labels.Set(node.Labels)) }), nil
}

// parsePod parses NAMESPACE/NAME.
func parsePod(text string) (types.NamespacedName, error) {
	if text == "" {
		return types.NamespacedName{}, nil
	}
	namespace, name, ok := strings.Cut(text, "/")
	if !ok || namespace == "" || name == "" || strings.Contains(name, "/") {
		return types.NamespacedName{}, fmt.Errorf("--pod %q must have the form NAMESPACE/NAME", text)
	}
	return types.NamespacedName{Namespace: namespace, Name: name}, nil
}
