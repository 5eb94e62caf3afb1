package virtualserver

import (
	"cmp"
	"context"
	"maps"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// urgentInterval is the minimum time between two writes of one status. relaxedInterval applies
	// instead to changes of low urgency. Routine changes are collected for as long.
	urgentInterval  = time.Second
	relaxedInterval = 10 * time.Second
	// firstStatusTimeout is how long a VirtualServer without a status waits for its outcome, so
	// that its first status takes one write.
	firstStatusTimeout = 3 * time.Second
	// yieldDelay requeues a write behind more urgent ones.
	yieldDelay = time.Nanosecond
	// maxConcurrentWrites is the number of status requests in flight. API Priority and Fairness
	// protects other clients.
	maxConcurrentWrites = 16
	// eventsPerSecond and eventBurst limit events, each of which costs a request.
	eventsPerSecond, eventBurst = 5, 100
	// After a takeover, announcing the VIPs comes first. Status writes pause for quietPerServer
	// times the number of VirtualServers, up to maxQuiet.
	quietPerServer, maxQuiet = 2 * time.Millisecond, 3 * time.Second
)

// writeState is the Reporter's record of one VirtualServer.
type writeState struct {
	// written is the time of the last write, and waiting when the wait for the first outcome began.
	written, waiting time.Time
	// routineSince is when the first unwritten routine change was seen, or zero.
	routineSince time.Time
	// terms holds, by group, the term in which the status was last written or found to be current.
	terms map[int32]int64
	// yielded is set once the pending write has been requeued behind more urgent ones.
	yielded bool
}

// quietTime returns how much is left of the pause after a takeover of a VIP's group. For the zero
// Key it returns the whole pause.
func (r *Reporter) quietTime(key netstate.Key) time.Duration {
	quiet := min(quietPerServer*time.Duration(r.Shared.cluster.Servers.Len()), maxQuiet)
	if key == (netstate.Key{}) {
		return quiet
	}
	_, since := r.Director.Term(r.Director.Group(key.Addr))
	return quiet - r.Now().Sub(since)
}

// minDelay returns how long any write must wait. Until then, the status is not even computed.
func (r *Reporter) minDelay(owned ownership, before *writeState) time.Duration {
	if maps.Equal(before.terms, owned.terms) {
		return urgentInterval - r.Now().Sub(before.written)
	}
	left := time.Duration(0)
	for group := range owned.terms {
		_, since := r.Director.Term(group)
		left = max(left, r.quietTime(netstate.Key{})-r.Now().Sub(since))
	}
	return left
}

// outcomeDelay returns how long to wait for a better outcome, or 0. Reporting a plan that is still
// being applied would turn every edit into a change of state, and would attribute the result of one
// generation to the next.
func (r *Reporter) outcomeDelay(vs *v1alpha1.VirtualServer, outcome conditions.Outcome, desired v1alpha1.VirtualServerStatus, before *writeState) time.Duration {
	if len(vs.Status.Conditions) > 0 {
		if r.inProgress(outcome) {
			return relaxedInterval
		}
		return 0
	}
	if !r.inProgress(outcome) && !conditions.Pending(desired) {
		return 0
	}
	if before.waiting.IsZero() {
		before.waiting = r.Now()
	}
	return max(0, firstStatusTimeout-r.Now().Sub(before.waiting))
}

// schedule returns when and with which priority to write a status. A RequeueAfter of 0 means now.
// It bounds the writes of a VirtualServer that keeps changing, and puts changed conditions first.
func (r *Reporter) schedule(vs *v1alpha1.VirtualServer, desired v1alpha1.VirtualServerStatus, first bool, before *writeState) reconcile.Result {
	urgency := conditions.UrgencyOf(vs.Status, desired)
	due := before.written.Add(urgentInterval)
	switch {
	case first:
	case urgency == conditions.UrgencyLow:
		due = before.written.Add(relaxedInterval)
	case conditions.Routine(vs.Status, desired):
		// A rollout changes the status for every pod, and every agent receives every write. Such changes are therefore
		// collected. Any other change is written without this wait, and includes them.
		before.routineSince = cmp.Or(before.routineSince, r.Now())
		due = before.routineSince.Add(relaxedInterval)
	}
	if left := due.Sub(r.Now()); left > 0 {
		return reconcile.Result{RequeueAfter: left, Priority: new(int(urgency))}
	}
	if urgency < conditions.UrgencyHigh && !before.yielded {
		before.yielded = true
		return reconcile.Result{RequeueAfter: yieldDelay, Priority: new(int(urgency))}
	}
	return reconcile.Result{}
}

// inProgress reports whether the director is applying an older plan, or has not finished the
// current one.
func (r *Reporter) inProgress(outcome conditions.Outcome) bool {
	for vip, address := range outcome.Addresses {
		if len(address.Desired.State.Services) == 0 {
			continue
		}
		applied, ok := r.Director.Plan(vip)
		if !ok || !sameState(applied.State, address.Desired.State) ||
			!address.Programmed && address.Failure == (conditions.Failure{}) {
			return true
		}
	}
	return false
}

func sameState(a, b netstate.State) bool {
	return maps.Equal(a.Guard, b.Guard) && maps.Equal(a.Addresses, b.Addresses) &&
		maps.Equal(a.Services, b.Services) && maps.Equal(a.Destinations, b.Destinations)
}

const (
	// busyPollInterval is how often a waiting status checks whether the director is still busy.
	busyPollInterval = 100 * time.Millisecond
	// maxBusyWait limits the wait of one status, so that a director that is always busy still
	// reports.
	maxBusyWait = time.Second
)

// waitWhileBusy waits while the director has more urgent work. Status writes would take most of
// a small node's CPU from that work, and be outdated a moment later.
func (r *Reporter) waitWhileBusy(ctx context.Context) {
	for waited := time.Duration(0); waited < maxBusyWait && r.Busy != nil && r.Busy(); waited += busyPollInterval {
		if !wakeup.Sleep(ctx, busyPollInterval) {
			return
		}
	}
}
