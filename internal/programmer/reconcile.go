package programmer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/budget"
)

const (
	// maxLoggedOps is how many operations of a batch are logged individually.
	maxLoggedOps = 100
	// drainInterval is how often the connections of a draining destination are counted.
	drainInterval = time.Second
)

var (
	// ErrUnconfirmed means that a change must wait because the plan comes from a checkpoint.
	ErrUnconfirmed = errors.New("the plan comes from the checkpoint and the API server has not confirmed it yet")
	// ErrDirectorsUnknown means that a marked service must wait until the guard can distinguish
	// other directors from clients.
	ErrDirectorsUnknown = errors.New("the MAC addresses of the pool's directors are not known yet")
	// ErrUnguarded means that the pool enables the guard, but the kernel cannot have one. See Worker.Block.
	ErrUnguarded = errors.New("a VIP would expose the node's own ports")
)

// isWaiting reports whether err is an unmet precondition rather than a kernel error. Such a key is
// not retried; it is queued when the precondition is met.
func isWaiting(err error) bool {
	return errors.Is(err, ErrUnconfirmed) || errors.Is(err, ErrDirectorsUnknown)
}

// settings are the node-wide inputs of a job.
type settings struct {
	answers KernelAnswers
	// blocked is the reason given to Worker.Block.
	blocked error
	// limits is nil until the node's modules have been examined.
	limits *limits
	// caps is nil until Worker.SetCaps has been called.
	caps budget.Caps
}

// unguarded reports whether the kernel must not have any VIP.
func (s settings) unguarded() bool { return errors.Is(s.blocked, ErrUnguarded) }

// unready returns the trait of the keys that Worker.AnyUnready counts.
func (s settings) unready() trait {
	if s.blocked != nil {
		return isNew
	}
	return isPending
}

// job is one reconcile of one key.
type job struct {
	key netstate.Key
	// stored identifies the Store's entry. The job works on a copy.
	stored *entry
	entry  entry
	settings
	// stages are the remaining operations.
	stages   [][]netstate.Op
	progress netstate.Progress
	// unconfirmed is ErrUnconfirmed if operations were skipped for that reason.
	unconfirmed error
	// aborted means that the job ended before changing anything, and outcome is final.
	aborted bool
	// nextStep is the delay until the next slow start step, or 0.
	nextStep time.Duration
	withheld withheld
}

// reconciler executes jobs against the kernel. It has no access to the queue or the Store.
type reconciler struct {
	kernel   Kernel
	servers  Servers
	listener Listener
	metrics  *Metrics
	log      *slog.Logger

	// directorsKnown is read after observing the kernel, so that a slow read does not make it stale.
	directorsKnown atomic.Bool
}

// apply observes the keys of all jobs, and performs the operations that they need.
func (r *reconciler) apply(ctx context.Context, jobs []*job) {
	var observed []*job
	var keys []netstate.Key
	for _, j := range jobs {
		if j.blocked != nil && !j.unguarded() {
			j.planBlocked()
		} else {
			observed, keys = append(observed, j), append(keys, j.key)
		}
	}
	if len(keys) > 0 {
		observations, errs := r.kernel.ObserveAll(ctx, keys)
		for i, j := range observed {
			switch {
			case errs[i] != nil:
				j.entry.outcome = j.entry.outcome.notProgrammed(fmt.Errorf("reading the kernel state of %s: %w", j.key, errs[i]))
				j.aborted = true
			case j.unguarded():
				j.planRemoval(observations[i].State)
			default:
				r.plan(ctx, j, observations[i])
			}
		}
	}
	r.execute(ctx, jobs)
}

// planBlocked only removes the VIP from the announcement interface, if the kernel must stop
// answering for it. Otherwise this node would conflict with the director that takes over.
func (j *job) planBlocked() {
	have := j.entry.outcome.State
	want := j.answers.addTo(withoutAnswers(have), have)
	maps.DeleteFunc(want.Addresses, func(k netstate.AddressKey, _ netstate.Address) bool {
		_, present := have.Addresses[k]
		return !present
	})
	j.setStages(have, want, netstate.Diff(have, want))
}

// planRemoval deletes what an earlier process, or this one before the guard was enabled, has left of the VIP. It
// does not wait for the API server to confirm a plan.
func (j *job) planRemoval(have netstate.State) {
	j.entry.outcome = Outcome{}
	j.progress.State = have.Clone()
	j.stages = netstate.Stages(netstate.Diff(have, netstate.New()))
}

func (r *reconciler) plan(ctx context.Context, j *job, have netstate.Observation) {
	want, memory, nextStep := r.target(j, have)
	want, j.withheld = j.limits.apply(j.key, want)
	previous := j.entry.outcome
	j.entry.outcome = Outcome{
		State: have.State, Draining: memory.Draining, Ramping: memory.Ramping, QuorumLost: lostQuorums(memory), Overruled: memory.Overruled,
		Ejected: memory.Ejected, Deadlines: memory.Deadlines, Decisions: memory.Decisions,
	}
	// The guard marks a packet unless another director has sent it, which it tells by the MAC address. Without
	// those addresses, IPVS would schedule such a packet a second time, and it could loop between directors. A key
	// that needs a new marked service therefore waits.
	if !r.directorsKnown.Load() {
		for service := range want.Services {
			if _, present := have.Services[service]; service.Marked && !present {
				j.entry.outcome.Err = fmt.Errorf("adding %s: %w", service, ErrDirectorsUnknown)
				j.aborted = true
				return
			}
		}
	}
	j.entry.memory, j.nextStep = memory, nextStep
	j.setStages(have.State, want, r.withoutFutilePauses(ctx, have.State, want, have.Diff(want)))
	// Comparing with the previous outcome costs another diff. A kernel that needs no operation has nothing to
	// repair, so most reconciles skip it.
	if len(j.stages) > 0 {
		r.reportDrift(previous, have.State)
	}
}

// target returns the results of plan.Evaluate for the job's phase.
func (r *reconciler) target(j *job, have netstate.Observation) (netstate.State, plan.Memory, time.Duration) {
	switch {
	case j.entry.phase == adopted:
		// The previous process left this VIP, and no plan has arrived yet. It may be carrying traffic, so
		// everything stays as it is, except for whether the kernel answers ARP and NDP.
		return j.answers.addTo(withoutAnswers(have.State), have.State), plan.Memory{}, 0
	case j.entry.phase == removed:
		return netstate.New(), plan.Memory{}, 0
	case j.entry.phase == leaving && len(j.entry.desired.State.Services) == 0:
		return withoutAnswers(have.State), plan.Memory{}, 0
	}
	desired := j.entry.desired
	known := plan.Health{Status: r.status, Unconfirmed: r.unconfirmed, OnTrial: r.onTrial, PodRuns: r.servers.PodRuns, Ejected: r.servers.Ejected(j.key)}
	// The checks of two directors differ for a moment whenever a server fails. With Maglev hashing or a floating
	// address, they would then choose different servers, so standbys follow the active director.
	if hasShared(desired) {
		r.servers.PeerStatuses(desired).addTo(&known, desired)
	}
	desired = desired.WithReportedWeights(r.feedback, known.Peer)
	want, memory, next := plan.Evaluate(desired, budget.WithBackups(have), known, j.entry.memory, time.Now())
	j.entry.resumed.addTo(want, memory, desired, time.Now())
	j.applyCaps(want, have.State)
	// A VIP that is leaving keeps forwarding for neighbors that still send to this node. It must attract no
	// further traffic, so the kernel answers only for planned ones.
	if j.entry.phase == planned {
		want = j.answers.addTo(want, have.State)
	}
	return want, memory, next
}

func (r *reconciler) status(p health.Probe) health.Status { return r.servers.Report(p).Status }

func (r *reconciler) unconfirmed(p health.Probe) bool { return r.servers.Report(p).Unconfirmed }

func (r *reconciler) onTrial(p health.Probe) bool { return r.feedback(p).OnTrial }

func (r *reconciler) feedback(p health.Probe) health.Feedback { return r.servers.Report(p).Feedback }

func lostQuorums(memory plan.Memory) map[netstate.ServiceKey]struct{} {
	var services map[netstate.ServiceKey]struct{}
	for service, lost := range memory.QuorumLost {
		if lost {
			if services == nil {
				services = map[netstate.ServiceKey]struct{}{}
			}
			services[service] = struct{}{}
		}
	}
	return services
}

// setStages sets the job's stages to the permitted operations of diff, which turns have into want.
func (j *job) setStages(have, want netstate.State, diff []netstate.Op) {
	var ops []netstate.Op
	for _, op := range diff {
		guard, isGuard := op.(netstate.GuardChange)
		switch {
		case j.entry.phase != planned || j.entry.confirmed || j.hasGateway(have):
			ops = append(ops, op)
		case isGuard && netstate.Pauses(have, want, guard.Entry):
			// A guard entry is normally removed while its service is recreated, and then added again. A plan from the
			// checkpoint may restore a service only if that entry exists, so both operations are skipped.
		case safeUnconfirmed(op, have):
			ops = append(ops, op)
		default:
			j.unconfirmed = ErrUnconfirmed
		}
	}
	j.progress.State = have
	if len(ops) > 0 {
		// Progress applies each operation to its state, whose maps the outcome shares. Most reconciles have no
		// operation, and need no copy.
		j.progress.State = have.Clone()
	}
	j.stages = refusalsFirst(netstate.Stages(ops))
}

// hasGateway reports whether the key is a gateway, which needs no service, and is in the kernel.
func (j *job) hasGateway(have netstate.State) bool {
	return j.entry.desired.Gateway.IsValid() && len(have.Addresses) > 0
}

// safeUnconfirmed reports whether a plan from a checkpoint, which may be outdated, may perform op.
// It must not add or remove services, or entries that depend on one. It may restore a service whose
// guard entry still exists: that entry is added last and removed first, so another program must
// have deleted the service.
func safeUnconfirmed(op netstate.Op, have netstate.State) bool {
	guarded := func(k netstate.ServiceKey) bool {
		_, present := have.Guard[netstate.GuardKey{VIP: k.Key.Addr, Protocol: k.Protocol, Port: k.Port, Marked: k.Marked}]
		if !present && k.Marked {
			ranged, _ := have.ServiceAt(k.Key, k.Protocol, k.Port)
			return ranged == k
		}
		return present
	}
	switch change := op.(type) {
	case netstate.ServiceChange:
		if change.Verb == netstate.Set {
			return budget.SameButForCap(have.Services[change.Entry], change.Value)
		}
		return change.Verb == netstate.Add && guarded(change.Entry)
	case netstate.DestinationChange:
		_, present := have.Services[change.Entry.Service]
		return present || guarded(change.Entry.Service)
	case netstate.GuardChange:
		if k := change.Entry; k.Port != 0 {
			return have.HasService(k) || k.Qualifies() && isOpen(have, k)
		}
	}
	return len(have.Services) > 0
}

// isOpen reports whether the port of an entry belongs to a service, which may be named after another.
func isOpen(have netstate.State, k netstate.GuardKey) bool {
	_, found := have.ServiceAt(netstate.Key{Addr: k.VIP}, k.Protocol, k.Port)
	return found
}

// execute performs the stages of all jobs in lockstep, with one kernel call for each stage.
func (r *reconciler) execute(ctx context.Context, jobs []*job) {
	for total := 0; slices.ContainsFunc(jobs, func(j *job) bool { return len(j.stages) > 0 }); {
		ops, owners := takeStage(jobs)
		if len(ops) == 0 {
			continue
		}
		total += len(ops)
		for i, err := range r.kernel.ApplyAll(ctx, ops) {
			r.metrics.operation(ops[i], err)
			owners[i].recordOp(ctx, ops[i], err)
			if err == nil && total <= maxLoggedOps {
				r.log.Info("Changed the kernel", "vip", ops[i].Key(), "operation", ops[i].String())
			}
		}
		if total > maxLoggedOps {
			r.log.Info("Changed the kernel", "vips", len(jobs), "operations", len(ops), "first", ops[0].String())
		}
	}
}

// takeStage removes the next stage from each job, and returns its operations with their jobs.
// IPVS removals come last, because the kernel client handles them as a separate kind of work.
func takeStage(jobs []*job) (ops []netstate.Op, owners []*job) {
	var removals []netstate.Op
	var removers []*job
	for _, j := range jobs {
		if len(j.stages) == 0 {
			continue
		}
		for _, op := range j.stages[0] {
			switch {
			case !j.progress.Allows(op):
			case isRemoval(op):
				removals, removers = append(removals, op), append(removers, j)
			default:
				ops, owners = append(ops, op), append(owners, j)
			}
		}
		j.stages = j.stages[1:]
	}
	return append(ops, removals...), append(owners, removers...)
}

func isRemoval(op netstate.Op) bool {
	switch change := op.(type) {
	case netstate.ServiceChange:
		return change.Verb == netstate.Del
	case netstate.DestinationChange:
		return change.Verb == netstate.Del
	default:
		return false
	}
}

// recordOp records the result of an operation. It ignores a failure that follows from an earlier one.
func (j *job) recordOp(ctx context.Context, op netstate.Op, err error) {
	switch {
	case err == nil:
		j.progress.Done(op)
	case j.progress.Allows(op):
		j.progress.Failed(op, err)
		if ctx.Err() != nil || errors.Is(err, netns.ErrLostReply) {
			j.progress.Halt() // Each further operation would also wait for the timeout.
		}
	}
}

// result returns the outcome of a finished job, and the delay until the key needs another reconcile
// without any event; 0 means never.
func (j *job) result() (outcome Outcome, next time.Duration) {
	outcome = j.entry.outcome
	if j.blocked != nil {
		outcome.State = j.progress.State
		return outcome.notProgrammed(j.blocked), 0
	}
	if !j.aborted {
		err := cmp.Or(j.progress.Err(), j.unconfirmed)
		outcome.State = j.progress.State
		outcome.ServiceErrors = j.progress.Refused()
		outcome.forwards = j.progress.Usable() || j.hasGateway(j.progress.State)
		outcome.Programmed, outcome.Err = err == nil, err
		if err == nil || isWaiting(err) || len(outcome.ServiceErrors) > 0 {
			next = j.nextReconcile(outcome.ServiceErrors)
		}
	}
	return j.withheld.reportIn(outcome), next
}

// nextReconcile does not poll the drains of refused services, which may never end. They are
// checked with each retry.
func (j *job) nextReconcile(refused map[netstate.ServiceKey]error) time.Duration {
	next := j.nextStep
	limitTo := func(delay time.Duration) { next = min(cmp.Or(next, delay), delay) }
	if j.entry.phase == leaving {
		limitTo(max(LingerTime-time.Since(j.entry.leftAt), time.Millisecond))
	}
	for draining := range j.entry.memory.Draining {
		if refused[draining.Service.Unmarked()] == nil {
			// IPVS sends no event when a destination's last connection ends, so a drain must be polled.
			limitTo(drainInterval)
		}
	}
	return next
}

// withoutFutilePauses removes the operations that close a port for a change to a scheduler that the kernel lacks. The edit
// itself remains, and reports the error. Otherwise every retry would interrupt a service that still works.
func (r *reconciler) withoutFutilePauses(ctx context.Context, have, want netstate.State, ops []netstate.Op) []netstate.Op {
	refused := map[netstate.ServiceKey]netstate.Service{}
	for k, desired := range want.Services {
		current, exists := have.Services[k]
		changes := exists && current.Scheduler != desired.Scheduler
		if changes && r.kernel.LacksScheduler(ctx, desired.Scheduler) {
			refused[k] = current
		}
	}
	if len(refused) == 0 {
		return ops
	}
	attainable := want.Clone()
	maps.Copy(attainable.Services, refused)
	return slices.DeleteFunc(ops, func(op netstate.Op) bool {
		change, isGuard := op.(netstate.GuardChange)
		return isGuard && netstate.Pauses(have, want, change.Entry) && !netstate.Pauses(have, attainable, change.Entry)
	})
}
