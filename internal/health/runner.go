package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// runner is an active probe. Scheduler.mu guards its fields.
type runner struct {
	probe  Probe
	owners map[string]struct{}
	payers payers
	state  State
	report Report

	// A runner waits for its timer, then queues as a task, and then runs an attempt that cancel
	// interrupts.
	timer   *time.Timer
	task    task
	cancel  context.CancelFunc
	stopped bool
	// stalled is set if discardStalled discarded the last attempt.
	stalled bool
	// urgent is the number of attempts that must follow the current one without a pause.
	urgent int
	// disconnected is when the end of a connection last caused attempts.
	disconnected time.Time
}

// hurry starts a number of attempts without a pause. A running attempt is not one of them, because its result may
// predate the cause. The caller holds s.mu.
func (r *runner) hurry(attempts int) {
	r.urgent = attempts
	if r.timer.Stop() {
		r.urgent--
		r.timer.Reset(0)
	}
}

// payers are the namespaces that use a probe, each with its number of uses.
type payers struct {
	namespaces []string
	uses       []int
}

func (p *payers) add(namespace string) {
	if i := slices.Index(p.namespaces, namespace); i >= 0 {
		p.uses[i]++
		return
	}
	p.namespaces, p.uses = append(p.namespaces, namespace), append(p.uses, 1)
}

func (p *payers) remove(namespace string) {
	i := slices.Index(p.namespaces, namespace)
	p.uses[i]--
	if p.uses[i] == 0 {
		p.namespaces, p.uses = slices.Delete(p.namespaces, i, i+1), slices.Delete(p.uses, i, i+1)
	}
}

// newRunner schedules the first attempt of a probe. It inherits the state of predecessor, which may
// be nil. The caller holds s.mu.
func (s *Scheduler) newRunner(probe Probe, predecessor *runner) *runner {
	r := &runner{probe: probe, owners: map[string]struct{}{}, report: Report{Since: time.Now()}}
	if predecessor != nil {
		r.state, r.report = predecessor.state, predecessor.report
	}
	r.task = task{cost: costOf(probe.Target), start: func(m *meter) { s.running.Go(func() { s.run(r, m) }) }}
	if probe.Target.Type == Node || probe.Target.Type == APIServer {
		s.byNode[probe.Target.Addr] = append(s.byNode[probe.Target.Addr], r)
	}
	// A new process creates all its probes at once, and they would keep running in step. A random delay spreads
	// them out. It is short, because a new server normally waits for its first result.
	first := min(probe.Schedule.Interval, maxInitialDelay)
	r.timer = time.AfterFunc(time.Duration(s.options.Jitter()*float64(first)), func() { s.submit(r) })
	return r
}

// submit queues an attempt that is due.
func (s *Scheduler) submit(r *runner) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.stopped:
	case r.probe.Target.Type.ChecksNode():
		s.nodes.submit(&r.task, []string{""})
	default:
		s.tenants.submit(&r.task, r.payers.namespaces)
	}
}

// stop ends a runner in any of its phases. The caller holds s.mu.
func (s *Scheduler) stop(r *runner) {
	r.stopped = true
	r.timer.Stop()
	addr := r.probe.Target.Addr
	s.byNode[addr] = slices.DeleteFunc(s.byNode[addr], func(other *runner) bool { return other == r })
	if len(s.byNode[addr]) == 0 {
		delete(s.byNode, addr)
	}
	if r.probe.Target.Type.ChecksNode() {
		s.nodes.withdraw(&r.task)
	} else {
		s.tenants.withdraw(&r.task)
	}
	if r.cancel != nil {
		r.cancel()
	}
}

// run performs one attempt and schedules the next.
func (s *Scheduler) run(r *runner, m *meter) {
	started := time.Now()
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), meterKey{}, m), r.probe.Schedule.Timeout)
	defer cancel()
	if !s.unlessStopped(r, func() { r.cancel = cancel }) {
		m.finish()
		return
	}
	feedback, err := s.attempt(ctx, r.probe.Target)
	err = s.options.Drops.excuse(err, started, r.probe.Schedule)
	// This process has cut the attempt off, because its reply exceeded the budget. That says nothing about the
	// server, so the checker's error is replaced by an inconclusive one.
	if exceeded := m.finish(); exceeded && err != nil {
		err = errOverBudget
	}
	if s.unlessStopped(r, func() { r.cancel = nil }) {
		delay := s.record(r, started, feedback, err)
		s.unlessStopped(r, func() { r.timer.Reset(time.Until(s.nextStart(r, started, delay, err))) })
	}
}

// nextStart returns when the attempt is due that follows one with the given start and error. The caller holds s.mu.
func (s *Scheduler) nextStart(r *runner, started time.Time, delay time.Duration, err error) time.Time {
	kind := r.probe.Target.Type
	if kind == APIServer && errors.Is(err, errTimedOut) {
		r.urgent = 0 // This process has closed the connection itself.
	}
	if r.urgent > 0 {
		r.urgent--
		return started
	}
	// Retries are exact, because they define how long a server may fail without being removed.
	if r.state.Failures > 0 && r.state.Status != Down {
		return started.Add(max(delay, minDelay))
	}
	share := time.Duration(jitterShare * float64(delay))
	due := started.Add(max(delay-time.Duration(s.options.Jitter()*float64(share)), minDelay))
	// Bodies that arrive together would exceed the namespace's memory budget, and wait for each other's pattern matches.
	if kind.ChecksNode() || r.probe.Target.Params.readsBody() {
		return due
	}
	return s.joinTick(r, due, share)
}

// unlessStopped calls do with s.mu held, and reports whether it did.
func (s *Scheduler) unlessStopped(r *runner, do func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.stopped {
		do()
	}
	return !r.stopped
}

// attempt performs the check once.
func (s *Scheduler) attempt(ctx context.Context, target Target) (Feedback, error) {
	checker := s.options.Checkers[target.Type]
	if checker == nil {
		return Feedback{}, fmt.Errorf("%w: no check of type %s", ErrInconclusive, target.Type)
	}
	feedback, err := checker.Check(ctx, target)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errTimedOut
	}
	return feedback, err
}

// discardStalled makes a very late timeout inconclusive, because the reply may have arrived while
// the process was paused. Otherwise a process would find all its servers down when it resumes. The
// second consecutive late timeout counts, so that an overloaded node still detects failures. The
// caller holds s.mu.
func (r *runner) discardStalled(err error, took time.Duration) error {
	r.stalled = !r.stalled && errors.Is(err, errTimedOut) && took > r.probe.Schedule.Timeout+stallThreshold
	if r.stalled {
		return fmt.Errorf("%w: timed out while this process was paused", ErrInconclusive)
	}
	return err
}

// record stores the result of an attempt, and notifies the owners if the status or the feedback
// changed. It returns the delay from the start of this attempt to the next.
func (s *Scheduler) record(r *runner, started time.Time, feedback Feedback, err error) time.Duration {
	now := time.Now()
	schedule := r.probe.Schedule

	s.mu.Lock()
	err = r.discardStalled(err, now.Sub(started))
	before := r.state.Status
	state, delay := Step(r.state, resultOf(err), schedule)
	delay = max(delay, feedback.ValidFor)
	feedback.ValidFor = 0
	r.state = state
	r.report.LastAttempt, r.report.LastDuration = started, now.Sub(started)
	r.report.LastError, r.report.RedactedError = "", ""
	if resultOf(err) == Failure {
		r.report.Failures++
	}
	changed := state.Status != before
	// The last servers of a service stay while their failure is unconfirmed. Its confirmation must therefore
	// notify the owners, although the status is Down both before and after.
	if _, unconfirmed := errors.AsType[UnconfirmedError](err); resultOf(err) != Inconclusive {
		changed = changed || unconfirmed != r.report.Unconfirmed
		r.report.Unconfirmed = unconfirmed
	}
	if err != nil {
		r.report.LastError, r.report.RedactedError = err.Error(), redact(r.probe.Target.Type, err)
	} else {
		changed = changed || feedback != r.report.Feedback
		r.report.Feedback = feedback
	}
	if state.Status != before {
		r.report.Status, r.report.Since = state.Status, now
	}
	var owners []string
	if changed {
		owners = slices.Collect(maps.Keys(r.owners))
	}
	s.mu.Unlock()

	if s.options.OnChange != nil {
		for _, owner := range owners {
			s.options.OnChange(owner)
		}
	}
	return delay
}
