// Package directornodes labels nodes, so that directors run there, where no user has done so.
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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Controller keeps so many nodes labelled.
type Controller struct {
	Client client.Client
	// Labels is the node selector of the directors. See splitSelector for which keys are written.
	Labels map[string]string
	Count  int
	// Networks are those of each node, as far as nodes tell.
	Networks func() map[string][]netip.Prefix
	Events   events.EventRecorder
	Now      func() time.Time

	started time.Time
}

const (
	// patience is how long nodes may take to tell their networks. Where no agent runs nobody does.
	patience = time.Minute
	// again is how soon it is looked again while nodes are missing: what they tell is read elsewhere.
	again = 5 * time.Second
	// lookForLost is how soon it is looked again else: time alone makes a node a lost one.
	lookForLost = time.Minute
)

// SetupWithManager starts the controller with the manager.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	all := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request {
		return []reconcile.Request{{}} // There is one choice for all.
	})
	err := builder.ControllerManagedBy(mgr).Named("directornodes").
		Watches(&corev1.Node{}, all, builder.WithPredicates(predicate.Funcs{UpdateFunc: matters})).Watches(&v1alpha1.DirectorPool{}, all).Watches(&v1alpha1.Director{}, all, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Complete(c)
	if err != nil {
		return fmt.Errorf("making the controller of the directors' nodes: %w", err)
	}
	return nil
}

// matters says whether a change of a Node can change the choice. Nodes tell many times a minute that they
// are alive.
func matters(e event.UpdateEvent) bool {
	before, was := e.ObjectOld.(*corev1.Node)
	after, is := e.ObjectNew.(*corev1.Node)
	return !was || !is || isReady(before) != isReady(after) || before.Spec.Unschedulable != after.Spec.Unschedulable ||
		(before.DeletionTimestamp == nil) != (after.DeletionTimestamp == nil) ||
		!maps.Equal(before.Labels, after.Labels) || !maps.Equal(before.Annotations, after.Annotations)
}

// Reconcile labels one node, or takes the labels off one.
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
	silent := slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool { return isReady(&node) && len(networks[node.Name]) == 0 })
	if choice.count > 0 && silent && c.Now().Sub(c.started) < patience {
		return reconcile.Result{RequeueAfter: again}, nil
	}
	label, unlabel := choice.next(nodes.Items)
	switch {
	case label != nil:
		err = c.write(ctx, label, choice.labels, true)
	case unlabel != nil:
		err = c.write(ctx, unlabel, choice.labels, false)
	default:
		if choice.count > 0 && !slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool { return choice.isLabelled(&node) }) {
			c.warnNoNode(ctx, pools, choice)
		}
		return reconcile.Result{RequeueAfter: lookForLost}, nil
	}
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		err = nil // It has changed meanwhile.
	}
	return reconcile.Result{RequeueAfter: again}, err
}

// warnNoNode reports that no director can run. Nothing else would: directors write all other status.
func (c *Controller) warnNoNode(ctx context.Context, pools v1alpha1.DirectorPoolList, of choice) {
	message := fmt.Sprintf("No node has the labels %s, and the manager can choose none: it needs a Ready, schedulable Linux node "+
		"on the network of the pool's addresses", labels.Set(c.Labels))
	if len(of.required) > 0 {
		message += " that already has " + labels.Set(of.required).String()
	}
	log.FromContext(ctx).Info(message)
	for i := range pools.Items {
		c.Events.Eventf(&pools.Items[i], nil, corev1.EventTypeWarning, "NoDirectorNode", "LabelNode", "%s", message)
	}
}

// choice reads what nodes are chosen by. Without a DirectorPool there are no directors, and the nodes
// of an installation that is being removed are given back when their directors have left.
func (c *Controller) choice(ctx context.Context, pools v1alpha1.DirectorPoolList, networks map[string][]netip.Prefix) (choice, error) {
	of := choice{now: c.Now()}
	of.labels, of.required = splitSelector(c.Labels)
	var directors v1alpha1.DirectorList
	if err := c.Client.List(ctx, &directors); err != nil {
		return of, fmt.Errorf("listing Directors: %w", err)
	}
	of.left = func(node string) bool {
		return !slices.ContainsFunc(directors.Items, func(d v1alpha1.Director) bool { return d.Spec.NodeName == node })
	}
	var addresses plan.Ranges
	anywhere := false
	for i := range pools.Items {
		if pools.Items[i].Annotations[v1alpha1.AnnotationRemoval] != "" {
			continue
		}
		of.count = c.Count
		anywhere = anywhere || pools.Items[i].Spec.Interface != nil
		for _, rule := range pools.Items[i].Spec.Allow {
			addresses = append(addresses, plan.ParseRanges(rule.Addresses)...)
		}
	}
	of.suits = func(node string) bool {
		return anywhere || len(networks) == 0 || slices.ContainsFunc(networks[node], func(network netip.Prefix) bool { return holdsAny(network, addresses) })
	}
	return of, nil
}

// holdsAny says whether a network holds an address of one of the ranges.
func holdsAny(network netip.Prefix, ranges plan.Ranges) bool {
	return slices.ContainsFunc(ranges, func(r plan.Range) bool {
		_, holds := r.Within(network)
		return holds
	})
}

// write adds the labels to a node or removes them, unless the node has changed since it was read.
func (c *Controller) write(ctx context.Context, node *corev1.Node, written map[string]string, choose bool) error {
	changed := node.DeepCopy()
	did, reason := "Chosen as a node for a director", "DirectorChosen"
	if choose {
		maps.Copy(changed.Labels, written)
		metav1.SetMetaDataAnnotation(&changed.ObjectMeta, v1alpha1.AnnotationChosenDirector, "true")
	} else {
		for key, value := range written {
			if changed.Labels[key] == value {
				delete(changed.Labels, key)
			}
		}
		delete(changed.Annotations, v1alpha1.AnnotationChosenDirector)
		did, reason = "No node for a director any more", "DirectorReleased"
	}
	if err := c.Client.Patch(ctx, changed, client.MergeFromWithOptions(node, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("labelling node %s: %w", node.Name, err)
	}
	log.FromContext(ctx).Info(did, "node", node.Name)
	c.Events.Eventf(node, nil, corev1.EventTypeNormal, reason, "LabelNode", "%s", did)
	return nil
}
