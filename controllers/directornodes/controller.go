// Package directornodes labels nodes so that directors run on them, unless a user has labeled any.
// Start with Controller.Reconcile; choice.next makes the decision.
package directornodes

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/events"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Controller keeps Count nodes labeled.
type Controller struct {
	Client client.Client
	// Labels is the node selector of the directors. See splitSelector for which keys are written.
	Labels map[string]string
	// Affinity is the required node affinity of the directors, or nil.
	Affinity *nodeaffinity.NodeSelector
	Count    int
	// ControlPlane also makes every control plane node a director.
	ControlPlane bool
	// ExcludedStandby lets a node that is excluded from load balancers become the standby of a lone director.
	ExcludedStandby bool
	// Namespace is the operator's own.
	Namespace string
	// Networks returns the networks that each node has reported.
	Networks func() map[string][]netip.Prefix
	Events   events.EventRecorder
	Now      func() time.Time

	started time.Time
}

const (
	// networksTimeout is how long to wait for all nodes to report their networks. Without agents,
	// none does.
	networksTimeout = time.Minute
	// retryInterval is the delay while networks are missing, which cause no event here, and after a
	// write.
	retryInterval = 5 * time.Second
	// resyncInterval is the delay otherwise. A node becomes lost without an event.
	resyncInterval = time.Minute
)

// SetupWithManager registers the controller.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	all := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request {
		return []reconcile.Request{{}} // One reconcile covers all nodes.
	})
	err := builder.ControllerManagedBy(mgr).Named("directornodes").
		Watches(&corev1.Node{}, all, builder.WithPredicates(predicate.Funcs{UpdateFunc: affectsChoice})).
		Watches(&v1alpha1.DirectorPool{}, all).
		Watches(&v1alpha1.Director{}, all, builder.WithPredicates(predicate.Funcs{UpdateFunc: affectsSuccession})).
		Complete(c)
	if err != nil {
		return fmt.Errorf("creating the director node controller: %w", err)
	}
	return nil
}

// affectsChoice reports whether an update of a Node can change the choice. Most updates are
// heartbeats.
func affectsChoice(e event.UpdateEvent) bool {
	before, okBefore := e.ObjectOld.(*corev1.Node)
	after, okAfter := e.ObjectNew.(*corev1.Node)
	return !okBefore || !okAfter || isReady(before) != isReady(after) || before.Spec.Unschedulable != after.Spec.Unschedulable ||
		(before.DeletionTimestamp == nil) != (after.DeletionTimestamp == nil) ||
		!maps.Equal(before.Labels, after.Labels) || !maps.Equal(before.Annotations, after.Annotations)
}

func affectsSuccession(e event.UpdateEvent) bool {
	before, okBefore := e.ObjectOld.(*v1alpha1.Director)
	after, okAfter := e.ObjectNew.(*v1alpha1.Director)
	return !okBefore || !okAfter || stateOf(before) != stateOf(after)
}

// Reconcile labels or unlabels at most one node.
func (c *Controller) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	if c.started.IsZero() {
		c.started = c.Now()
	}
	var nodes corev1.NodeList
	if err := c.Client.List(ctx, &nodes); err != nil {
		return reconcile.Result{}, fmt.Errorf("listing nodes: %w", err)
	}
	networks := c.Networks()
	var pools v1alpha1.DirectorPoolList
	if err := c.Client.List(ctx, &pools); err != nil {
		return reconcile.Result{}, fmt.Errorf("listing DirectorPools: %w", err)
	}
	choice, err := c.choice(ctx, pools, networks)
	if err != nil {
		return reconcile.Result{}, err
	}
	unreported := slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool { return isReady(&node) && len(networks[node.Name]) == 0 })
	// Right after an installation, only some agents have reported their networks. An early choice would be limited to
	// their nodes, so it waits for the others.
	if choice.count > 0 && unreported && c.Now().Sub(c.started) < networksTimeout {
		return reconcile.Result{RequeueAfter: retryInterval}, nil
	}
	label, unlabel := choice.next(nodes.Items)
	switch {
	case label != nil:
		err = c.write(ctx, label, choice.labels, choice.annotationFor(label, nodes.Items))
	case unlabel != nil:
		err = c.write(ctx, unlabel, choice.labels, "")
	default:
		if choice.count > 0 && !slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool { return choice.isLabeled(&node) }) {
			c.warnNoNode(ctx, pools, choice)
		}
		joining := func(node corev1.Node) bool { return choice.isNeeded(&node) && len(networks[node.Name]) == 0 }
		if !slices.ContainsFunc(nodes.Items, joining) {
			return reconcile.Result{RequeueAfter: resyncInterval}, nil
		}
	}
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		err = nil // The node has changed since it was read.
	}
	return reconcile.Result{RequeueAfter: retryInterval}, err
}

// Reasons of events.
const (
	// reasonNoDirectorNode means that no node can run a director.
	//   - Event (DirectorPool)
	reasonNoDirectorNode = "NoDirectorNode"
	// reasonDirectorChosen means that the manager has labeled the node as a director.
	//   - Event (Node)
	reasonDirectorChosen = "DirectorChosen"
	// reasonDirectorReleased means that the manager has removed its director label.
	//   - Event (Node)
	reasonDirectorReleased = "DirectorReleased"
)

// warnNoNode reports that no director can run. Nothing else would: directors write all other status.
func (c *Controller) warnNoNode(ctx context.Context, pools v1alpha1.DirectorPoolList, ch choice) {
	message := fmt.Sprintf("No node has the labels %s, and the manager can choose none: it needs a Ready, schedulable Linux node "+
		"on the network of the pool's addresses, within the nodeSelectors of the pool and of a BGP peer, "+
		"and within the directors' affinity", labels.Set(c.Labels))
	if len(ch.required) > 0 {
		message += " that already has " + labels.Set(ch.required).String()
	}
	log.FromContext(ctx).Info(message)
	for i := range pools.Items {
		c.Events.Eventf(&pools.Items[i], nil, corev1.EventTypeWarning, reasonNoDirectorNode, "LabelNode", "%s", message)
	}
}

// choice reads the criteria. Without a DirectorPool no director is needed. During an
// uninstallation, a node is unlabeled once its director has left.
func (c *Controller) choice(ctx context.Context, pools v1alpha1.DirectorPoolList, networks map[string][]netip.Prefix) (choice, error) {
	ch := choice{now: c.Now(), controlPlane: c.ControlPlane, affinity: c.Affinity, excludedStandby: c.ExcludedStandby}
	ch.labels, ch.required = splitSelector(c.Labels)
	var directors v1alpha1.DirectorList
	if err := c.Client.List(ctx, &directors); err != nil {
		return ch, fmt.Errorf("listing Directors: %w", err)
	}
	ch.directors = map[string]directorState{}
	for i := range directors.Items {
		ch.directors[directors.Items[i].Spec.NodeName] = stateOf(&directors.Items[i])
	}
	inUse := slices.DeleteFunc(slices.Clone(pools.Items), func(pool v1alpha1.DirectorPool) bool {
		return pool.Annotations[v1alpha1.AnnotationRemoval] != ""
	})
	if len(inUse) > 0 {
		ch.count = c.Count
	}
	ch.setPools(inUse, networks)
	if ch.controlPlane || c.Namespace == "" {
		return ch, nil
	}
	// The VIP outlives a change that only drops the flag.
	var vs v1alpha1.VirtualServer
	err := c.Client.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: v1alpha1.ControlPlaneName}, &vs)
	ch.controlPlane = meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionHandoverReady) != nil
	return ch, client.IgnoreNotFound(err)
}

// write adds the labels and the annotation to a node, unless it has changed since it was read. With an empty annotation,
// it removes them.
func (c *Controller) write(ctx context.Context, node *corev1.Node, written map[string]string, annotation string) error {
	changed := node.DeepCopy()
	message, reason := "Chosen as a director node", reasonDirectorChosen
	if annotation != "" {
		maps.Copy(changed.Labels, written)
		metav1.SetMetaDataAnnotation(&changed.ObjectMeta, v1alpha1.AnnotationChosenDirector, annotation)
	} else {
		for key, value := range written {
			if changed.Labels[key] == value {
				delete(changed.Labels, key)
			}
		}
		delete(changed.Annotations, v1alpha1.AnnotationChosenDirector)
		message, reason = "No longer a director node", reasonDirectorReleased
	}
	if err := c.Client.Patch(ctx, changed, client.MergeFromWithOptions(node, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("labeling node %s: %w", node.Name, err)
	}
	log.FromContext(ctx).Info(message, "node", node.Name)
	c.Events.Eventf(node, nil, corev1.EventTypeNormal, reason, "LabelNode", "%s", message)
	return nil
}
