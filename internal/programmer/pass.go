package programmer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// together is how many keys a pass works on at most. The kernel takes the changes of
// many in about the time of one; what changes meanwhile waits for the next pass.
const together = 500

// quietly is how many operations of one pass are logged one by one.
const quietly = 100

// job is what a pass does for one key.
type job struct {
	key netstate.Key
	// kept is the worker's entry; entry is a copy of it from when the pass began, with
	// what the next pass has to know.
	kept *entry
	entry
	how Answers
	// blocked is why the kernel may not be changed, but for taking the VIP off the
	// announcement interface.
	blocked error
	// have is what the kernel held, stages what is still to be done.
	have     netstate.Observation
	stages   [][]netstate.Op
	progress netstate.Progress
	// unconfirmed is ErrUnconfirmed if something was left out for it.
	unconfirmed error
	// result is how it ended if that was known before anything was changed.
	result *Outcome
	due    time.Duration
	limits *limits
	// withheld are the services that must not be forwarded.
	withheld withheld
}

// pass works on keys and notes how that ended.
func (w *Worker) pass(ctx context.Context, keys ...netstate.Key) {
	w.passing.Lock()
	defer w.passing.Unlock()
	start := time.Now()
	jobs := w.begin(keys)
	defer w.end()
	w.plan(ctx, jobs)
	w.carryOut(ctx, jobs)
	for _, j := range jobs {
		w.failClosed(ctx, j)
		w.finish(ctx, j, start)
	}
}

// begin takes the entries of keys as they are now.
func (w *Worker) begin(keys []netstate.Key) []*job {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.working = keys
	w.noteMeanwhile(keys)
	jobs := make([]*job, 0, len(keys))
	for _, key := range keys {
		e := w.entries[key]
		if e == nil {
			continue
		}
		if e.phase == leaving && time.Since(e.left) >= LingerTime {
			e.phase = gone
			e.await()
			w.tally.update(key, e)
		}
		j := &job{key: key, kept: e, entry: *e, how: w.answers, limits: w.limits}
		e.tell = false
		if w.blocked != nil && e.phase == adopted {
			j.how = Answers{}
		} else {
			j.blocked = w.blocked
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func (w *Worker) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.working = nil
}

// quiet plans to take a VIP off the announcement interface where the kernel is to answer
// for it no more. That needs nothing that may keep the node from serving, and whoever
// serves instead would have a rival until it is mended.
func (w *Worker) quiet(j *job) {
	j.have = netstate.Observation{State: j.outcome.State}
	want := j.how.in(withoutAnswers(j.have.State), j.have.State)
	maps.DeleteFunc(want.Addresses, func(k netstate.AddressKey, _ netstate.Address) bool {
		_, there := j.have.Addresses[k]
		return !there
	})
	j.compare(want)
}

// plan observes, and plans what is to be done.
func (w *Worker) plan(ctx context.Context, jobs []*job) {
	var free []*job
	var keys []netstate.Key
	for _, j := range jobs {
		if j.blocked != nil {
			w.quiet(j)
			continue
		}
		free, keys = append(free, j), append(keys, j.key)
	}
	if len(keys) == 0 {
		return
	}
	seen, errs := w.kernel.ObserveAll(ctx, keys)
	for i, j := range free {
		w.planOne(j, seen[i], errs[i])
	}
}

func (w *Worker) planOne(j *job, have netstate.Observation, err error) {
	if err != nil {
		outcome := j.outcome.undone(fmt.Errorf("reading what the kernel holds of %s: %w", j.key, err))
		j.result = &outcome
		return
	}
	want, memory, due := w.want(&j.entry, have, j.how)
	want, j.withheld = j.limits.apply(j.key, want)
	j.outcome = Outcome{
		State:    have.State,
		Draining: memory.Draining, Rising: memory.Ramping, QuorumLost: lost(memory), Overruled: memory.Overruled,
	}
	if j.outcome.Err = w.awaitsDirectors(have.State, want); j.outcome.Err != nil {
		j.result = &j.outcome
		return
	}
	j.memory, j.due, j.have = memory, due, have
	j.compare(want)
}

// compare notes what turns what the kernel has into what is wanted, as far as it is
// permitted.
func (j *job) compare(want netstate.State) {
	var ops []netstate.Op
	for _, op := range j.have.Diff(want) {
		guard, isGuard := op.(netstate.GuardChange)
		switch {
		case j.permits(op, j.have.State):
			ops = append(ops, op)
		case isGuard && netstate.Pauses(j.have.State, want, guard.Entry):
			// Without the API server that entry alone proves that the service may come back.
		default:
			j.unconfirmed = ErrUnconfirmed
		}
	}
	j.progress.State = j.have.State
	if len(ops) > 0 {
		j.progress.State = j.have.Clone()
	}
	j.stages = refusalsFirst(netstate.Stages(ops))
}

// carryOut does what is planned for all keys, a stage of each at a time.
func (w *Worker) carryOut(ctx context.Context, jobs []*job) {
	for counted := 0; slices.ContainsFunc(jobs, func(j *job) bool { return len(j.stages) > 0 }); {
		// What goes comes last: to the kernel it is work of another kind.
		ops, owners := nextStage(jobs, false)
		going, theirs := nextStage(jobs, true)
		ops, owners = append(ops, going...), append(owners, theirs...)
		for _, j := range jobs {
			j.stages = j.stages[min(1, len(j.stages)):]
		}
		if len(ops) == 0 {
			continue
		}
		counted += len(ops)
		for i, err := range w.kernel.ApplyAll(ctx, ops) {
			w.metrics.operation(ops[i], err)
			owners[i].note(ctx, ops[i], err)
			if err == nil && counted <= quietly {
				w.log.Info("Changed the kernel", "vip", ops[i].Key(), "operation", ops[i].String())
			}
		}
		if counted > quietly {
			w.log.Info("Changed the kernel", "vips", len(jobs), "operations", len(ops), "first", ops[0].String())
		}
	}
}

// nextStage returns the operations of the jobs' next stages, those that remove or the
// others, with the job of each.
func nextStage(jobs []*job, removals bool) (ops []netstate.Op, owners []*job) {
	for _, j := range jobs {
		if len(j.stages) == 0 {
			continue
		}
		for _, op := range j.stages[0] {
			if isRemoval(op) == removals && j.progress.Allows(op) {
				ops, owners = append(ops, op), append(owners, j)
			}
		}
	}
	return ops, owners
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

// note takes note of how an operation ended. One that failed because another of its stage
// did says nothing new.
func (j *job) note(ctx context.Context, op netstate.Op, err error) {
	switch {
	case err == nil:
		j.progress.Done(op)
	case j.progress.Allows(op):
		j.progress.Failed(op, err)
		if ctx.Err() != nil || errors.Is(err, kernel.ErrLostReply) {
			j.progress.Halt() // The others would wait as long, each of them.
		}
	}
}

// finish stores how it ended for a key, and has it worked on again when that is due.
func (w *Worker) finish(ctx context.Context, j *job, start time.Time) {
	err := j.progress.Err()
	if j.blocked != nil {
		if err != nil && ctx.Err() == nil {
			w.log.Error("Taking a VIP off the interface that the kernel answers on", "vip", j.key, "error", err)
			w.queue.AddRateLimited(j.key)
		}
		outcome := j.outcome
		outcome.State = j.progress.State
		w.settle(j, outcome.undone(j.blocked))
		return
	}
	outcome, next := j.outcome, time.Duration(0)
	if j.result != nil {
		outcome = *j.result
	} else {
		if err == nil {
			err = j.unconfirmed // It is not tried again, but awaited.
		}
		outcome.State, outcome.Refused, outcome.serves = j.progress.State, j.progress.Refused(), j.progress.Serves()
		outcome.Programmed, outcome.Err = err == nil, err
		if err == nil || waits(err) || len(outcome.Refused) > 0 {
			next = j.lookAgain(j.due, outcome.Refused)
		}
	}
	outcome = j.withheld.reportIn(outcome)
	w.metrics.pass(time.Since(start), outcome.Err)
	if ctx.Err() != nil {
		return
	}
	w.settle(j, outcome)
	w.requeue(j.key, outcome.Err, next)
}

func (w *Worker) requeue(key netstate.Key, err error, next time.Duration) {
	switch {
	case err != nil && !waits(err):
		w.log.Error("Programming a VIP", "vip", key, "error", err)
		w.queue.AddRateLimited(key)
		if next > 0 {
			w.queue.AddAfter(key, next) // The earlier one counts.
		}
	case next > 0:
		w.queue.Forget(key)
		w.queue.AddAfter(key, next)
	default:
		w.queue.Forget(key)
	}
}

// settle stores the outcome of a pass, and what the next one has to know. One that
// began before the plan changed only tells what the kernel holds: the key is queued
// again for its new plan.
func (w *Worker) settle(j *job, outcome Outcome) {
	verdicts := withPodHealth(HealthReportsIn(j.desired, outcome.State), j.desired, outcome.State, j.memory)
	w.mu.Lock()
	w.lastPass = time.Now()
	e := j.kept
	if w.entries[j.key] != e {
		w.mu.Unlock()
		return
	}
	e.memory = j.memory
	if w.blocked == nil {
		e.refusals.count(outcome)
	}
	if e.revision != j.revision {
		outcome = outcome.undone(nil)
	}
	differs := outcome.differs(e.outcome)
	changed := j.tell || differs
	e.audited = e.audited && !differs
	outcome.State = outcome.State.Sharing(e.desired.State)
	e.outcome, e.verdicts = outcome, verdicts
	if w.directorsKnown && errors.Is(outcome.Err, ErrDirectorsUnknown) {
		w.queue.Add(j.key) // They became known while the pass worked.
	}
	e.ready = (e.ready || outcome.serves) && !j.withheld.withdraws(outcome.State)
	w.tally.update(j.key, e)
	if e.phase == gone && outcome.Programmed {
		delete(w.entries, j.key)
		w.tally.remove(j.key, e)
		changed = true
	}
	w.mu.Unlock()
	if changed {
		w.changed(j.key)
	}
}

// differs says whether the change from old is worth telling: connection counts
// are not.
func (o Outcome) differs(old Outcome) bool {
	return o.Programmed != old.Programmed || !sameText(o.Err, old.Err) || len(o.Refused) != len(old.Refused) ||
		!maps.Equal(o.State.Services, old.State.Services) ||
		!maps.Equal(o.State.Destinations, old.State.Destinations) ||
		!maps.Equal(o.State.Addresses, old.State.Addresses) ||
		!maps.Equal(o.Draining, old.Draining) || !maps.Equal(o.Rising, old.Rising) || !maps.Equal(o.QuorumLost, old.QuorumLost) ||
		!maps.Equal(o.Overruled, old.Overruled)
}

func sameText(a, b error) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return a.Error() == b.Error()
}

func lost(memory plan.Memory) map[netstate.ServiceKey]struct{} {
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

// lookAgain returns when a key is due that nothing happens to; 0 is never. Due
// is when its weights are. What drains of a service that is refused may do so for
// ever, and is looked at when that is tried again.
func (e *entry) lookAgain(due time.Duration, refused map[netstate.ServiceKey]error) time.Duration {
	if e.phase == leaving {
		due = sooner(due, max(LingerTime-time.Since(e.left), time.Millisecond))
	}
	for draining := range e.memory.Draining {
		if refused[draining.Service.Unmarked()] == nil {
			return sooner(due, drainLook)
		}
	}
	return due
}

// sooner returns the lesser of two times of which 0 is never.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
