package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const (
	// maxKeepalived is the largest number of virtual servers for keepalived. It checks a real server
	// once per virtual server, so a larger table would overload a small machine.
	maxKeepalived = 500
	// maxFailing is the largest number of virtual servers for which the figure statuses makes all real
	// servers fail. Above it, the figure times a director's first status updates.
	maxFailing = 500
)

// measurement measures one round.
type measurement struct {
	round
	rig     *harness.Rig
	options options
	results *results
	out     io.Writer
	began   time.Time
}

// measure starts with new hosts and objects. The baselines run before and after the director, so
// that they do not compete for the CPUs.
func (m *measurement) measure(ctx context.Context) error {
	m.began = time.Now()
	if err := prepare(ctx, m.rig, m.count, healthCheck(v1alpha1.HealthCheckTCP, plan.DefaultCheckSeconds*time.Second)); err != nil {
		return err
	}
	m.logf("created the virtual servers of round %d", m.number)
	if m.options.hasFigure(fromNothing) && m.options.hasSystem(ipvsadm) {
		if err := m.timeStep(ctx, "ipvsadm", fromNothing, ipvsadm); err != nil {
			return err
		}
	}
	return errors.Join(m.director(ctx), m.saveLogs(ctx), m.laterBaselines(ctx))
}

// director starts the director and measures its figures.
func (m *measurement) director(ctx context.Context) error {
	seconds, err := runStep[float64](ctx, m.rig, "from-nothing", m.count)
	programmed := time.Now()
	if err := m.record(err, fromNothing, ours, seconds, "s"); err != nil {
		return err
	}
	if err := m.profile(ctx, fromNothing); err != nil {
		return err
	}
	if !m.options.hasFigure(memory, idle, oneChange, restart, statuses) {
		return nil
	}
	switch {
	case !m.options.hasFigure(statuses):
		_, err = awaitStatuses(ctx, m.rig.API, m.count, isReady)
	case m.count > maxFailing:
		err = m.firstStatuses(ctx, programmed)
	default:
		err = m.statuses(ctx)
	}
	if err := errors.Join(err, awaitQuiet(ctx, m.rig.API), m.profile(ctx, statuses)); err != nil {
		return err
	}
	var errs error
	for _, step := range []struct {
		figure  figure
		measure func(context.Context) error
	}{
		{idle, m.idle}, {memory, m.memory}, {oneChange, m.oneChange}, {restart, m.restart},
	} {
		if m.options.hasFigure(step.figure) {
			errs = errors.Join(errs, m.try(ctx, step.figure, step.measure), m.profile(ctx, step.figure))
		}
	}
	return errs
}

// try measures a figure and logs a failure at once, because the round continues without it.
func (m *measurement) try(ctx context.Context, figure figure, measure func(context.Context) error) error {
	if err := measure(ctx); err != nil {
		m.logf("%-14s NOT MEASURED: %v", figure, err)
		return fmt.Errorf("%s: %w", figure, err)
	}
	return nil
}

// laterBaselines replaces the hosts, which stops the director, and measures the baselines that
// would have disturbed it.
func (m *measurement) laterBaselines(ctx context.Context) error {
	if err := m.rig.Step(ctx, nil, "up"); err != nil {
		return err
	}
	if m.options.hasFigure(statuses) && m.options.hasSystem(bare) {
		if err := m.timeStep(ctx, "bare-statuses", statuses, bare); err != nil {
			return err
		}
	}
	if !m.options.hasSystem(keepalived) || m.count > maxKeepalived || !m.options.hasFigure(fromNothing, memory) {
		return nil
	}
	if err := m.timeStep(ctx, "keepalived", fromNothing, keepalived); err != nil {
		return err
	}
	used, err := runStep[plan.Memory](ctx, m.rig, "keepalived-memory", m.count)
	return m.record(err, memory, keepalived, used.Resident, "MB")
}

func (m *measurement) memory(ctx context.Context) error {
	used, err := runStep[plan.Memory](ctx, m.rig, "memory", m.count)
	if err := m.record(err, memory, ours, used.Resident, "MB"); err != nil {
		return err
	}
	return m.record(nil, memoryPeak, ours, used.Peak, "MB")
}

func (m *measurement) idle(ctx context.Context) error {
	requests, err := runStep[float64](ctx, m.rig, "idle", m.count)
	return m.record(err, idleRequests, ours, requests, "a minute")
}

func (m *measurement) oneChange(ctx context.Context) error {
	seconds, err := runStep[[]float64](ctx, m.rig, "one-change", m.count)
	return m.record(err, oneChange, ours, median(seconds), "s")
}

func (m *measurement) restart(ctx context.Context) error {
	result, err := runStep[plan.Restart](ctx, m.rig, "restart", m.count)
	if err := m.record(err, restart, ours, float64(result.Failed), fmt.Sprintf("of %d requests lost", result.Requests)); err != nil {
		return err
	}
	for _, reason := range result.Errors {
		fmt.Fprintln(m.out, "        lost:", reason)
	}
	return m.record(nil, restartWrites, ours, float64(result.Writes), "entries written")
}

// statuses makes all real servers fail and recover, and measures the time from the last kernel write
// until every status is Ready. They fail before the first status updates, which saves one write each.
func (m *measurement) statuses(ctx context.Context) error {
	if err := m.rig.Step(ctx, nil, "fail"); err != nil {
		return err
	}
	if _, err := awaitStatuses(ctx, m.rig.API, m.count, isDown); err != nil {
		return err
	}
	m.logf("all statuses show that the real servers have failed")
	var programmed, ready time.Time
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		ready, err = awaitStatuses(ctx, m.rig.API, m.count, isReady)
		return err
	})
	group.Go(func() error {
		_, err := runStep[float64](ctx, m.rig, "recover", m.count)
		programmed = time.Now()
		return err
	})
	err := group.Wait()
	return m.record(err, statuses, ours, max(0, ready.Sub(programmed).Seconds()), "s")
}

// firstStatuses times the first status updates of a director. With thousands of virtual servers its
// election is negligible in comparison, and failing all real servers would add minutes.
func (m *measurement) firstStatuses(ctx context.Context, programmed time.Time) error {
	ready, err := awaitStatuses(ctx, m.rig.API, m.count, isReady)
	return m.record(err, statuses, ours, ready.Sub(programmed).Seconds(), "s")
}

// timeStep records the result of a step that returns seconds.
func (m *measurement) timeStep(ctx context.Context, step string, figure figure, system system) error {
	seconds, err := runStep[float64](ctx, m.rig, step, m.count)
	return m.record(err, figure, system, seconds, "s")
}

// record logs and stores a value. If err is not nil, it only returns err.
func (m *measurement) record(err error, figure figure, system system, value float64, unit string) error {
	if err != nil {
		return err
	}
	m.logf("%-14s %-11s %9.3f %s", figure, system, value, unit)
	return m.results.add(row{
		VirtualServers: m.count, Figure: figure, System: system, Value: value, Unit: unit, Round: m.number, Origin: m.rig.Origin(),
	})
}

func (m *measurement) logf(format string, args ...any) {
	fmt.Fprintf(m.out, "%5.0f s %6d  %s\n", time.Since(m.began).Seconds(), m.count, fmt.Sprintf(format, args...))
}

func (m *measurement) saveLogs(ctx context.Context) error {
	return m.rig.SaveLogs(ctx, filepath.Join(m.options.logs, fmt.Sprintf("%d-%d.log", m.count, m.number)))
}
