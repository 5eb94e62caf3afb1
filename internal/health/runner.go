package health

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// runner is a probe that runs. Its fields are guarded by the Scheduler's mu.
type runner struct {
	probe  Probe
	owners map[string]struct{}
	payers payers
	state  State
	report Report

	// A runner waits for its timer, then as a task for the budget, and then has a try that cancel interrupts.
	timer   *time.Timer
	task    task
	cancel  context.CancelFunc
	stopped bool
	// stalled says that the last try was void, see void.
	stalled bool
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
	if p.uses[i]--; p.uses[i] == 0 {
		p.namespaces, p.uses = slices.Delete(p.namespaces, i, i+1), slices.Delete(p.uses, i, i+1)
	}
}

// newRunner schedules the first try of a probe. It inherits the state of known, which may be nil. The caller
// holds s.mu.
func (s *Scheduler) newRunner(probe Probe, known *runner) *runner {
	r := &runner{probe: probe, owners: map[string]struct{}{}, report: Report{Since: time.Now()}}
	if known != nil {
		r.state, r.report = known.state, known.report
	}
	r.task = task{cost: costOf(probe.Target), start: func(m *meter) { s.running.Go(func() { s.run(r, m) }) }}
	first := min(probe.Schedule.Interval, firstWithin)
	r.timer = time.AfterFunc(time.Duration(s.options.Jitter()*float64(first)), func() { s.submit(r) })
	return r
}

// submit queues a try that is due.
func (s *Scheduler) submit(r *runner) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.stopped:
	case r.probe.Target.Type.checksNode():
		s.nodes.submit(&r.task, []string{""})
	default:
		s.tenants.submit(&r.task, r.payers.namespaces)
	}
}

// stop ends a runner in any of its phases. The caller holds s.mu.
func (s *Scheduler) stop(r *runner) {
	r.stopped = true
	r.timer.Stop()
	if r.probe.Target.Type.checksNode() {
		s.nodes.withdraw(&r.task)
	} else {
		s.tenants.withdraw(&r.task)
	}
	if r.cancel != nil {
		r.cancel()
	}
}

// run performs one try and schedules the next.
func (s *Scheduler) run(r *runner, m *meter) {
	started := time.Now()
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), meterKey{}, m), r.probe.Schedule.Timeout)
	defer cancel()
	if !s.unlessStopped(r, func() { r.cancel = cancel }) {
		m.finish()
		return
	}
	answer, err := s.try(ctx, r.probe.Target)
	if exceeded := m.finish(); exceeded && err != nil {
		err = errOverBudget
	}
	if s.unlessStopped(r, func() { r.cancel = nil }) {
		next := started.Add(s.record(r, started, answer, err))
		s.unlessStopped(r, func() { r.timer.Reset(time.Until(next)) })
	}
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

// try performs the check once.
func (s *Scheduler) try(ctx context.Context, target Target) (Answer, error) {
	checker := s.options.Checkers[target.Type]
	if checker == nil {
		return Answer{}, fmt.Errorf("%w: no check of type %s", ErrInconclusive, target.Type)
	}
	answer, err := checker.Check(ctx, target)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errTimedOut
	}
	return answer, err
}

// void makes a timeout inconclusive that came much too late: the answer may have
// been there, and nobody looked. A process that was stopped, or a machine that was
// paused, would else find all its servers down when it wakes. Of two in a row the
// second counts, or a machine that is always late would never find a server down.
// s.mu is held.
func (r *runner) void(err error, took time.Duration) error {
	r.stalled = !r.stalled && errors.Is(err, errTimedOut) && took > r.probe.Schedule.Timeout+stall
	if r.stalled {
		return fmt.Errorf("%w: timed out while the director stood still", ErrInconclusive)
	}
	return err
}

// record enters the outcome of a try, tells the owners if the verdict or the answer is
// a new one, and returns how long after its start the next try is due.
func (s *Scheduler) record(r *runner, started time.Time, answer Answer, err error) time.Duration {
	now := time.Now()
	schedule := r.probe.Schedule

	s.mu.Lock()
	err = r.void(err, now.Sub(started))
	before := r.state.Status
	state, delay := Step(r.state, resultOf(err), schedule)
	r.state = state
	r.report.LastTry, r.report.LastDuration = started, now.Sub(started)
	r.report.LastError, r.report.RedactedError = "", ""
	changed := state.Status != before
	if err != nil {
		r.report.LastError, r.report.RedactedError = err.Error(), redact(r.probe.Target.Type, err)
	} else {
		changed = changed || answer != r.report.Answer
		r.report.Answer = answer
	}
	if state.Status != before {
		r.report.Status, r.report.Since = state.Status, now
	}
	var tell []string
	if changed {
		for owner := range r.owners {
			tell = append(tell, owner)
		}
	}
	s.mu.Unlock()

	if s.options.OnChange != nil {
		for _, owner := range tell {
			s.options.OnChange(owner)
		}
	}
	// The time between tries after a first failure is not shortened: it is how
	// long a server may stumble without harm.
	if state.Failures == 0 || state.Status == Down {
		delay -= time.Duration(s.options.Jitter() * jitterShare * float64(delay))
	}
	return max(delay, shortestDelay)
}
