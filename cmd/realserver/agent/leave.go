package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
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
)

const (
	// leaveAsking is how long the API server may take to say whether another agent will come.
	// That takes several requests, on a node that may be busy. The kernel
	// goes on serving meanwhile.
	leaveAsking = 10 * time.Second
	// leaveTelling is how long directors get to hear that the node hands on nothing any more.
	leaveTelling = 3 * time.Second
	// leaveLimit bounds all of it, within the pod's terminationGracePeriodSeconds.
	leaveLimit = 25 * time.Second
)

// leaver gives a node back that is the DaemonSet's no more. Nobody else would: the agents of
// other nodes cannot, and no other one comes.
type leaver struct {
	api client.Client
	// pod is this agent's, by namespace and name; without a name nothing is given back.
	pod  types.NamespacedName
	node string
	// restore takes away what there is on the node.
	restore []func(context.Context) error
	telling time.Duration
	log     *slog.Logger
}

// leave returns when the node is as it was found, or is left as it is for the next agent.
func (l *leaver) leave(ctx context.Context) error {
	if l.pod.Name == "" {
		return nil
	}
	asking, done := context.WithTimeout(ctx, leaveAsking)
	defer done()
	gone, err := l.unselected(asking)
	if err != nil || !gone {
		return err
	}
	l.log.Info("The DaemonSet does not select this node any more; giving it back")
	if err := l.tell(ctx); err != nil {
		return err // They go on sending, so pods go on getting it.
	}
	select {
	case <-time.After(l.telling):
	case <-ctx.Done():
	}
	var all error
	for _, restore := range l.restore {
		all = errors.Join(all, restore(ctx))
	}
	return all
}

// unselected says whether the agent's DaemonSet exists and runs no agent here.
func (l *leaver) unselected(ctx context.Context) (bool, error) {
	var pod corev1.Pod
	if err := l.api.Get(ctx, l.pod, &pod); err != nil {
		return false, fmt.Errorf("reading this agent's pod: %w", err)
	}
	owner := metav1.GetControllerOf(&pod)
	if owner == nil || owner.Kind != "DaemonSet" {
		return false, nil
	}
	var set appsv1.DaemonSet
	err := l.api.Get(ctx, types.NamespacedName{Namespace: l.pod.Namespace, Name: owner.Name}, &set)
	if apierrors.IsNotFound(err) {
		return false, nil // It is replaced, or an uninstallation sees to the nodes.
	}
	if err != nil {
		return false, fmt.Errorf("reading this agent's DaemonSet: %w", err)
	}
	var node corev1.Node
	if err := l.api.Get(ctx, types.NamespacedName{Name: l.node}, &node); err != nil {
		return false, fmt.Errorf("reading node %s: %w", l.node, err)
	}
	return set.DeletionTimestamp.IsZero() && !labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector).Matches(labels.Set(node.Labels)), nil
}

// tell has directors send the node's pods nothing more.
func (l *leaver) tell(ctx context.Context) error {
	node := &v1alpha1.RealServerNode{ObjectMeta: metav1.ObjectMeta{Name: l.node}}
	nothing := client.RawPatch(types.MergePatchType, []byte(`{"status":{"virtualServers":null,"handedOnPods":null,"pods":null}}`))
	if err := l.api.Status().Patch(ctx, node, nothing); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("telling directors: %w", err)
	}
	return nil
}

// parsePod reads NAMESPACE/NAME.
func parsePod(text string) (types.NamespacedName, error) {
	if text == "" {
		return types.NamespacedName{}, nil
	}
	namespace, name, is := strings.Cut(text, "/")
	if !is || namespace == "" || name == "" || strings.Contains(name, "/") {
		return types.NamespacedName{}, fmt.Errorf("--pod %q: write NAMESPACE/NAME", text)
	}
	return types.NamespacedName{Namespace: namespace, Name: name}, nil
}
