// Package director holds the controllers that connect a director process to the API server. Start
// with [Membership], which chooses the node's pool. [Peers] lists the other directors, [GossipKeys]
// and [BGPPasswords] provide secrets, [Reporter] maintains the node's Director object, and [Alive] maintains
// the Alive condition of all Directors in the pool.
package director

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// successorInterval is how often a director that must stay checks for a successor.
const successorInterval = 5 * time.Second

// Member is the local director.
type Member interface {
	// Join joins the pool, or applies its new settings.
	Join(pool v1alpha1.DirectorPool, nodeLabels map[string]string)
	// Leave stops forwarding and cleans up the node. It must be retried after an error.
	Leave(ctx context.Context) error
	// PoolName returns the current pool, or "".
	PoolName() string
	// NeedsCleanup reports whether the node has state to clean up.
	NeedsCleanup() bool
	// MembershipKnown reports whether Join or Leave has been called in this process.
	MembershipKnown() bool
}

// Membership makes the director join the oldest pool whose nodeSelector matches its node.
type Membership struct {
	Reader client.Reader
	Node   string
	Member Member
	// Installation identifies the removal marks that apply to this director.
	Installation Installation
	// Live is Installation without the cache.
	Live Installation
	Now  func() time.Time

	// missingSince is when the pool was first found missing.
	missingSince time.Time
}

// SetupWithManager starts the membership controller with the manager.
func (m *Membership) SetupWithManager(mgr manager.Manager) error {
	self := enqueue[client.Object](types.NamespacedName{Name: m.Node})
	return builder.ControllerManagedBy(mgr).
		Named("membership").
		Watches(&v1alpha1.DirectorPool{}, self, builder.WithPredicates(
			predicate.Or(snapshot.SpecChanged(), predicate.AnnotationChangedPredicate{}))).
		Watches(&corev1.Node{}, self, builder.WithPredicates(predicate.LabelChangedPredicate{}, named(m.Node))).
		Complete(m)
}

// Reconcile joins or leaves a pool.
func (m *Membership) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	pool, err := PoolOf(ctx, m.Reader, m.Node, m.Installation)
	if err != nil {
		return reconcile.Result{}, err
	}
	current := m.Member.PoolName()
	if pool == nil || pool.Name != current {
		// Nodes may reach the API server only through a VIP of this pool. If its last director left, they would be
		// locked out of the cluster.
		stay, err := m.Live.MustStay(ctx, m.Node, current)
		if err != nil {
			return reconcile.Result{}, err
		}
		if stay {
			log.FromContext(ctx).Info("Staying in the DirectorPool until the API server's VIP has another director", "pool", current)
			return reconcile.Result{RequeueAfter: successorInterval}, nil
		}
	}
	if pool == nil {
		return m.leave(ctx, current)
	}
	m.missingSince = time.Time{}
	// A failed Leave has left VIPs of the previous pool in the kernel. The director would announce them in the next
	// pool, so the cleanup must succeed first.
	unclean := current == "" && m.Member.MembershipKnown() && m.Member.NeedsCleanup()
	if unclean || current != "" && current != pool.Name {
		if err := m.Member.Leave(ctx); err != nil {
			return reconcile.Result{}, fmt.Errorf("leaving pool %q for %s: %w", current, pool.Name, err)
		}
	}
	var node corev1.Node
	if err := m.Reader.Get(ctx, types.NamespacedName{Name: m.Node}, &node); err != nil {
		return reconcile.Result{}, fmt.Errorf("reading node %s: %w", m.Node, err)
	}
	m.Member.Join(*pool, node.Labels)
	return reconcile.Result{}, nil
}

// leave leaves the pool. It waits for removal.PoolGracePeriod if the pool or the Node was deleted, which
// may be a mistake, or if an earlier process left state of an unknown pool.
func (m *Membership) leave(ctx context.Context, current string) (reconcile.Result, error) {
	missing, err := m.missing(ctx, current)
	if err != nil {
		return reconcile.Result{}, err
	}
	if missing && m.Member.NeedsCleanup() {
		if m.missingSince.IsZero() {
			m.missingSince = m.Now()
		}
		if left := removal.PoolGracePeriod - m.Now().Sub(m.missingSince); left > 0 {
			return reconcile.Result{RequeueAfter: left}, nil
		}
	}
	if err := m.Member.Leave(ctx); err != nil {
		return reconcile.Result{}, fmt.Errorf("leaving pool %q: %w", current, err)
	}
	m.missingSince = time.Time{}
	return reconcile.Result{}, nil
}

// missing reports whether the pool is unknown, or the pool or the Node does not exist.
func (m *Membership) missing(ctx context.Context, current string) (bool, error) {
	if current == "" {
		return true, nil
	}
	poolErr := m.Reader.Get(ctx, types.NamespacedName{Name: current}, &v1alpha1.DirectorPool{})
	nodeErr := m.Reader.Get(ctx, types.NamespacedName{Name: m.Node}, &corev1.Node{})
	if err := errors.Join(client.IgnoreNotFound(poolErr), client.IgnoreNotFound(nodeErr)); err != nil {
		return false, fmt.Errorf("reading DirectorPool %s and node %s: %w", current, m.Node, err)
	}
	return poolErr != nil || nodeErr != nil, nil
}

// PoolOf returns the node's DirectorPool, or nil if it has none or does not exist. It skips pools
// that are marked for the removal of this installation.
func PoolOf(ctx context.Context, reader client.Reader, nodeName string, own Installation) (*v1alpha1.DirectorPool, error) {
	var node corev1.Node
	if err := reader.Get(ctx, types.NamespacedName{Name: nodeName}, &node); err != nil {
		if apierrors.IsNotFound(err) {
			return nil, nil
		}
		return nil, fmt.Errorf("reading node %s: %w", nodeName, err)
	}
	var pools v1alpha1.DirectorPoolList
	if err := reader.List(ctx, &pools, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing DirectorPools: %w", err)
	}
	slices.SortFunc(pools.Items, func(a, b v1alpha1.DirectorPool) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	var invalid error
	for i := range pools.Items {
		selector, err := metav1.LabelSelectorAsSelector(&pools.Items[i].Spec.NodeSelector)
		if err != nil {
			invalid = errors.Join(invalid, fmt.Errorf("reading the nodeSelector of DirectorPool %s: %w", pools.Items[i].Name, err))
			continue
		}
		if !selector.Matches(labels.Set(node.Labels)) {
			continue
		}
		removed, err := own.removed(ctx, &pools.Items[i])
		if err != nil {
			return nil, err
		}
		if !removed {
			return &pools.Items[i], nil
		}
	}
	return nil, invalid
}
