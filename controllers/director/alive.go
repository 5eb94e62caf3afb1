package director

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// supersededGrace is how long a director that lost a group has to update its own status, which it
// does once a second, before it is marked Superseded.
const supersededGrace = 1500 * time.Millisecond

// silentPeriod is how long a death in gossip marks a director Silent. The API server detects a
// failed node within 40 s. A healthy node that only gossip cannot reach is Alive again afterward.
const silentPeriod = time.Minute

// ElectionState is the local director's view of its pool's elections.
type ElectionState interface {
	// PoolName returns its pool, or "".
	PoolName() string
	// Term returns the epoch in which it holds the group's Lease, and since when. The epoch is 0 if
	// it is not the confirmed holder.
	Term(group int32) (epoch int64, since time.Time)
	// Holders returns the holder of each group's Lease, indexed by group.
	Holders() []LeaseHolder
	// DeadSince returns when gossip declared the node's director dead, or zero if it is not.
	DeadSince(node string) time.Time
}

// LeaseHolder is the last observed holder of a group's Lease.
type LeaseHolder struct {
	// Node is empty for a vacant Lease.
	Node  string
	Epoch int64
	// Since is when this holder was first observed.
	Since time.Time
}

// Alive maintains the Alive condition and display.state of all Directors in the pool while the local director holds
// the Lease of group 0. It writes each condition once per term, and then on changes.
//
// A director that loses power cannot correct its own status, and keeps showing itself as active. A second writer of
// those fields would make a slow director indistinguishable from a dead one, so this is a separate condition.
type Alive struct {
	Client   client.Client
	Node     string
	Director ElectionState
	// Changed delivers an event whenever the ElectionState changes.
	Changed <-chan event.TypedGenericEvent[netstate.Key]
	Now     func() time.Time

	// written holds the conditions that were written in the current epoch. The cache may lack them,
	// or the previous holder's: after an outage, its watch takes 30 s or more to resume.
	written map[string]liveness
	epoch   int64
}

// liveness is the part of a Director's status that Alive writes, without times.
type liveness struct{ reason, message, state string }

func livenessOf(status *v1alpha1.DirectorStatus) (l liveness) {
	if c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionAlive); c != nil {
		l.reason, l.message = c.Reason, c.Message
	}
	if status.Display != nil {
		l.state = status.Display.State
	}
	return l
}

// SetupWithManager starts the controller with the manager.
func (a *Alive) SetupWithManager(mgr manager.Manager) error {
	all := enqueue[client.Object](types.NamespacedName{})
	return builder.ControllerManagedBy(mgr).
		Named("alive").
		Watches(&v1alpha1.Director{}, all).
		Watches(&corev1.Node{}, all, builder.WithPredicates(nodeChanged())).
		Watches(&corev1.Pod{}, all).
		WatchesRawSource(source.TypedChannel(a.Changed, enqueue[netstate.Key](types.NamespacedName{}))).
		Complete(a)
}

// Reconcile updates the Alive conditions.
func (a *Alive) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	pool := a.Director.PoolName()
	epoch, _ := a.Director.Term(0)
	if pool == "" || epoch == 0 {
		return reconcile.Result{}, nil
	}
	// Another director may have written the conditions between two terms, and the cache may not show that yet. Each new
	// term therefore writes them all, or a director could remain marked as dead by its predecessor.
	if epoch != a.epoch || a.written == nil {
		a.written, a.epoch = map[string]liveness{}, epoch
	}
	holders := a.Director.Holders()
	cluster, err := listCluster(ctx, a.Client)
	if err != nil {
		return reconcile.Result{}, err
	}
	var result reconcile.Result
	for i := range cluster.directors {
		director := &cluster.directors[i]
		if director.Spec.DirectorPoolName != pool {
			continue
		}
		reason, message := "", ""
		if director.Name != a.Node {
			superseded, left := superseded(director, holders, a.Now())
			silent, remaining := silent(director.Name, a.Director.DeadSince(director.Name), holders, a.Now())
			result.RequeueAfter = sooner(result.RequeueAfter, sooner(left, remaining))
			reason, message = cluster.notAlive(director, superseded, silent)
		}
		if err := a.write(ctx, director, reason, message); err != nil {
			return reconcile.Result{}, err
		}
	}
	return result, nil
}

// superseded reports whether a Director still lists a group that another node has held for
// supersededGrace. Otherwise it returns the remaining grace, if any. A director in a handover may
// list its successor's epoch.
func superseded(director *v1alpha1.Director, holders []LeaseHolder, now time.Time) (ok bool, left time.Duration) {
	for _, claim := range director.Status.Groups {
		if int(claim.Group) >= len(holders) {
			continue
		}
		held := holders[claim.Group]
		if held.Node == "" || held.Node == director.Name || claim.Epoch > held.Epoch {
			continue
		}
		wait := supersededGrace - now.Sub(held.Since)
		if wait <= 0 {
			return true, 0
		}
		left = sooner(left, wait)
	}
	return false, left
}

// silent reports whether a death in gossip marks a director Silent, and for how much longer. It
// never does for a Lease's holder, which either still renews or is about to be replaced.
func silent(node string, died time.Time, holders []LeaseHolder, now time.Time) (ok bool, remaining time.Duration) {
	remaining = silentPeriod - now.Sub(died)
	holds := slices.ContainsFunc(holders, func(h LeaseHolder) bool { return h.Node == node })
	if died.IsZero() || holds || remaining <= 0 {
		return false, 0
	}
	return true, remaining
}

// sooner returns the shorter of two delays, where 0 means never.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// notAlive returns why a director is not alive, or empty strings if it is.
func (v clusterState) notAlive(director *v1alpha1.Director, superseded, silent bool) (reason, message string) {
	node, podReady := v.node(director.Name), v.podReady(director.Name)
	isDown := func(p v1alpha1.BGPPeerStatus) bool { return p.State != v1alpha1.BGPEstablished }
	switch {
	case node == nil:
		return v1alpha1.ReasonNodeNotReady, "the Node does not exist"
	case !nodeReady(node):
		return v1alpha1.ReasonNodeNotReady, "the node is not ready"
	case !podReady && slices.ContainsFunc(director.Status.BGPPeers, isDown):
		return v1alpha1.ReasonPodNotReady, "the node has no ready director pod; a new one may be waiting for a BGP session, " +
			"see the condition RoutesAdvertised"
	case !podReady:
		return v1alpha1.ReasonPodNotReady, "the node has no ready director pod"
	case superseded:
		return v1alpha1.ReasonSuperseded, "another director has taken over, but this one still reports that it is active; " +
			"check its node and its access to the API server"
	case silent:
		return v1alpha1.ReasonSilent, "the other directors no longer receive its gossip; check its node and the gossip port"
	default:
		return "", ""
	}
}

func (a *Alive) write(ctx context.Context, director *v1alpha1.Director, reason, message string) error {
	alive := conditions.Alive(director, reason, message, a.Now())
	desired := liveness{alive.Reason, alive.Message, conditions.DirectorState(&director.Status, reason == "")}
	if a.written[director.Name] == desired && livenessOf(&director.Status) == desired {
		return nil
	}
	apply, err := conditions.AliveApply(director, alive, desired.state)
	if err != nil {
		return err
	}
	// A deleted Director must not block the updates of the others.
	if err := a.Client.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(apply),
		client.FieldOwner(conditions.AliveManager), client.ForceOwnership); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("writing the Alive condition of Director %s: %w", director.Name, err)
	}
	a.written[director.Name] = desired
	return nil
}
