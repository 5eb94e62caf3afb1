package director

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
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

const (
	// minReportInterval is the minimum time between two status writes.
	minReportInterval = time.Second
	// resyncInterval is how often the status is checked without an event.
	resyncInterval = time.Minute
)

// StatusSource is the local director.
type StatusSource interface {
	// PoolName, MembershipKnown and NeedsCleanup are as in Member.
	PoolName() string
	MembershipKnown() bool
	NeedsCleanup() bool
	// KeepAddresses receives the current status, whose addresses later outcomes keep if they can.
	KeepAddresses(*v1alpha1.DirectorStatus)
	// Outcome returns the director's state. The Reporter sets its Director and Now.
	Outcome() conditions.DirectorOutcome
}

// Reporter creates this node's Director object and writes all of its status except the Alive
// condition.
type Reporter struct {
	Client client.Client
	// Live bypasses the cache.
	Live     client.Reader
	Node     string
	Director StatusSource
	// ColdPredecessor returns the node from which a director that is active and cold has taken over, or "". It may be nil.
	ColdPredecessor func() string
	// Changed delivers an event whenever the Outcome changes.
	Changed <-chan event.TypedGenericEvent[netstate.Key]
	Events  events.EventRecorder
	Now     func() time.Time

	lastWrite time.Time
	// lastStatus is the status that was last written. The cache may lack it: after an outage, its
	// watch takes 30 s or more to resume.
	lastStatus *v1alpha1.DirectorStatus
	// conflicts and transitions have already been reported as events.
	conflicts   []conditions.Conflict
	transitions map[int32]v1alpha1.DirectorTransition
}

// SetupWithManager starts the reporter with the manager.
func (r *Reporter) SetupWithManager(mgr manager.Manager) error {
	return builder.ControllerManagedBy(mgr).
		Named("director").
		For(&v1alpha1.Director{}, builder.WithPredicates(named(r.Node))).
		WatchesRawSource(source.TypedChannel(r.Changed, enqueue[netstate.Key](types.NamespacedName{Name: r.Node}))).
		Complete(r)
}

// Reconcile creates, updates or deletes the Director.
func (r *Reporter) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	if !r.Director.MembershipKnown() {
		// Keep the object of an earlier process, because peers rely on it.
		return reconcile.Result{RequeueAfter: minReportInterval}, nil
	}
	pool := r.Director.PoolName()
	var director v1alpha1.Director
	err := r.Client.Get(ctx, types.NamespacedName{Name: r.Node}, &director)
	if client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, fmt.Errorf("reading Director %s: %w", r.Node, err)
	}
	found := err == nil
	if found && pool == "" && r.Director.NeedsCleanup() {
		// The object is the only sign that the node still needs a cleanup.
		return reconcile.Result{RequeueAfter: minReportInterval}, nil
	}
	if found && director.Spec.DirectorPoolName != pool {
		// The spec is immutable, so a change of pool needs a new object.
		if err := Withdraw(ctx, r.Client, r.Live, r.Node, r.Now()); err != nil {
			return reconcile.Result{}, err
		}
		return reconcile.Result{RequeueAfter: minReportInterval}, nil
	}
	if pool == "" {
		return reconcile.Result{}, nil
	}
	if !found {
		if err := r.create(ctx, pool, &director); err != nil {
			return reconcile.Result{}, err
		}
	}
	return r.report(ctx, &director)
}

// create creates the Director, owned by its Node.
func (r *Reporter) create(ctx context.Context, pool string, director *v1alpha1.Director) error {
	var node corev1.Node
	if err := r.Client.Get(ctx, types.NamespacedName{Name: r.Node}, &node); err != nil {
		return fmt.Errorf("reading node %s: %w", r.Node, err)
	}
	*director = v1alpha1.Director{
		Name: r.Node,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "v1", Kind: "Node", Name: node.Name, UID: node.UID,
		}},
		Spec: v1alpha1.DirectorSpec{NodeName: r.Node, DirectorPoolName: pool},
	}
	if err := r.Client.Create(ctx, director); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("creating Director %s: %w", r.Node, err)
	}
	return nil
}

func (r *Reporter) report(ctx context.Context, director *v1alpha1.Director) (reconcile.Result, error) {
	r.Director.KeepAddresses(cmp.Or(r.lastStatus, &director.Status))
	outcome := r.Director.Outcome()
	if outcome.RolePending {
		// The last status stays valid unless another director takes over.
		return reconcile.Result{RequeueAfter: minReportInterval}, nil
	}
	outcome.Director, outcome.Now = director, r.Now()
	desired := conditions.Director(outcome)
	// After an API server outage, the cache can still show the status from before the last write. If the director
	// returns to that status, the cache would suggest that nothing must be written, so the last write is compared too.
	changedSinceWrite := r.lastStatus != nil && conditions.DirectorDiffers(&v1alpha1.Director{Status: *r.lastStatus}, desired)
	if !conditions.DirectorDiffers(director, desired) && !changedSinceWrite {
		return reconcile.Result{RequeueAfter: resyncInterval}, nil
	}
	if left := minReportInterval - r.Now().Sub(r.lastWrite); left > 0 {
		return reconcile.Result{RequeueAfter: left}, nil
	}
	r.lastWrite = r.Now()
	apply, err := conditions.DirectorApply(director, desired)
	if err != nil {
		return reconcile.Result{}, err
	}
	if err := r.Client.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(apply),
		client.FieldOwner(conditions.DirectorManager), client.ForceOwnership); err != nil {
		return reconcile.Result{}, fmt.Errorf("writing the status of Director %s: %w", r.Node, err)
	}
	r.lastStatus = &desired
	for _, e := range mergeEvents(slices.Concat(conditionEvents(director, desired), conditions.ConflictEvents(r.conflicts, outcome.Conflicts))) {
		r.Events.Eventf(director, nil, string(e.Type), e.Reason, "Report", "%s", e.Message)
	}
	r.conflicts = outcome.Conflicts
	for _, e := range mergeEvents(r.roleEvents(outcome.Transitions)) {
		r.Events.Eventf(director, nil, string(e.Type), e.Reason, "Elect", "%s", e.Message)
	}
	return reconcile.Result{RequeueAfter: resyncInterval}, nil
}

// conditionEvents returns an event for each condition that changed.
func conditionEvents(director *v1alpha1.Director, desired v1alpha1.DirectorStatus) []conditions.Event {
	var all []conditions.Event
	for _, condition := range desired.Conditions {
		before := meta.FindStatusCondition(director.Status.Conditions, condition.Type)
		if before != nil && before.Status == condition.Status && before.Reason == condition.Reason {
			continue
		}
		if e := conditions.DirectorEvent(before, condition); e.Reason != "" {
			all = append(all, e)
		}
	}
	return all
}

// roleEvents returns an event for each group's latest role change, unless it was already reported.
func (r *Reporter) roleEvents(transitions map[int32]v1alpha1.DirectorTransition) []conditions.Event {
	var all []conditions.Event
	for _, group := range slices.Sorted(maps.Keys(transitions)) {
		last := transitions[group]
		if reported, before := r.transitions[group]; before && reported.Time.Equal(&last.Time) && reported.Reason == last.Reason {
			continue
		}
		gap := ""
		if last.Gap != nil {
			gap = fmt.Sprintf(", after %s without a holder of the Lease", last.Gap.Duration)
		}
		all = append(all, conditions.Event{Type: conditions.Normal, Reason: reasonRoleChanged, Message: last.Reason + gap})
	}
	r.transitions = maps.Clone(transitions)
	if len(all) == 0 || r.ColdPredecessor == nil {
		return all
	}
	if node := r.ColdPredecessor(); node != "" {
		message := "took over from " + node + " before its connections had arrived; they survive only while that node is up"
		all = append(all, conditions.Event{Type: conditions.Warning, Reason: reasonColdTakeover, Message: message})
	}
	return all
}

// mergeEvents combines events of the same type and reason. The Kubernetes recorder does not compare
// messages, so it would count the second as a repetition and drop its message.
func mergeEvents(all []conditions.Event) []conditions.Event {
	messages := map[conditions.Event][]string{}
	var order []conditions.Event
	for _, e := range all {
		kind := conditions.Event{Type: e.Type, Reason: e.Reason}
		if messages[kind] == nil {
			order = append(order, kind)
		}
		if !slices.Contains(messages[kind], e.Message) {
			messages[kind] = append(messages[kind], e.Message)
		}
	}
	for i, kind := range order {
		order[i].Message = joinMessages(messages[kind])
	}
	return order
}

// reasonRoleChanged means that the director became active or standby.
//   - Event (Director)
const reasonRoleChanged = "RoleChanged"

// reasonColdTakeover means that the director became active before it had the connections of the previous one.
//   - Event (Director)
const reasonColdTakeover = "ColdTakeover"

// maxEventMessage is the API server's limit for an event's message, in bytes.
const maxEventMessage = 1024

// joinMessages joins as many messages as fit into an event, and counts the rest.
func joinMessages(messages []string) string {
	text := messages[0]
	for i, message := range messages[1:] {
		more := fmt.Sprintf("; and %d more", len(messages)-1-i)
		if len(text)+len("; ")+len(message)+len(more) > maxEventMessage {
			return text + more
		}
		text += "; " + message
	}
	return text
}
