package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
)

// keepalivedMost is the largest number of virtual servers that keepalived is measured
// with: it checks each real server for each of them, which no small machine does for more.
const keepalivedMost = 500

// failMost is the largest number of virtual servers whose real servers all fail for the figure of the
// statuses. With more the first statuses of a director are timed.
const failMost = 500

// measurement measures one round.
type measurement struct {
	*guest
	round
	options options
	results *results
	out     io.Writer
	began   time.Time
}

func (m *measurement) wants(figures ...figure) bool {
	return slices.ContainsFunc(figures, func(f figure) bool { return slices.Contains(m.options.figures, f) })
}

// measure begins with no director and new objects. What directors would disturb, or would
// be disturbed by, comes before and after them.
func (m *measurement) measure(ctx context.Context) error {
	m.began = time.Now()
	if err := m.prepare(ctx, m.count, checks(v1alpha1.HealthCheckTCP, 10*time.Second)); err != nil {
		return err
	}
	m.say("virtual servers made for round %d", m.number)
	if m.wants(takeover) && m.options.wants(bare) {
		sent, err := ask[plan.Announced](ctx, m.guest, "frames", m.count)
		if err := m.note(err, takeover, bare, sent.Last-sent.First, "s"); err != nil {
			return err
		}
	}
	if m.wants(fromNothing) && m.options.wants(ipvsadm) {
		took, err := ask[plan.Took](ctx, m.guest, "ipvsadm", m.count)
		if err := m.note(err, fromNothing, ipvsadm, took.Seconds, "s"); err != nil {
			return err
		}
	}
	var failed error
	// Up to onceAbove the takeover needs this director too; with more it starts its own.
	if m.count <= onceAbove || m.wants(fromNothing, memory, rest, oneChange, restart, statuses) {
		failed = errors.Join(m.directors(ctx), m.saveLogs(ctx, "alone"))
	}
	if m.wants(takeover) {
		failed = errors.Join(failed, m.try(ctx, takeover, m.takeover), m.saveLogs(ctx, "pair"))
	}
	// Peers begin with a network of their own, and nothing of what there was is left.
	return errors.Join(failed, m.peers(ctx))
}

// directors measures one of ours, beginning with its start.
func (m *measurement) directors(ctx context.Context) error {
	took, err := ask[plan.Took](ctx, m.guest, "from-nothing", m.count)
	filled := time.Now()
	if err := m.note(err, fromNothing, ours, took.Seconds, "s"); err != nil {
		return err
	}
	if err := m.profile(ctx, plan.Director1, fromNothing); err != nil {
		return err
	}
	if !m.wants(memory, rest, oneChange, restart, statuses, takeover) {
		return nil
	}
	switch {
	case !m.wants(statuses):
		_, err = awaitStatuses(ctx, m.api, m.count, isReady)
	case m.count > failMost:
		err = m.firstStatuses(ctx, filled)
	default:
		err = m.statuses(ctx)
	}
	if err := errors.Join(err, awaitCalm(ctx, m.api), m.profile(ctx, plan.Director1, statuses)); err != nil {
		return err
	}
	var failed error
	for _, step := range []struct {
		figure  figure
		measure func(context.Context) error
	}{
		{rest, m.rest}, {memory, m.memory}, {oneChange, m.oneChange}, {restart, m.restart},
	} {
		if m.wants(step.figure) {
			failed = errors.Join(failed, m.try(ctx, step.figure, step.measure), m.profile(ctx, plan.Director1, step.figure))
		}
	}
	return failed
}

// try measures a figure, and says at once if that fails: the others are worth having without it.
func (m *measurement) try(ctx context.Context, figure figure, measure func(context.Context) error) error {
	if err := measure(ctx); err != nil {
		m.say("%-14s NOT MEASURED: %v", figure, err)
		return fmt.Errorf("%s: %w", figure, err)
	}
	return nil
}

// peers measures what would disturb directors, when there are none any more.
func (m *measurement) peers(ctx context.Context) error {
	if err := m.run(ctx, "up"); err != nil {
		return err
	}
	if m.wants(statuses) && m.options.wants(bare) {
		took, err := ask[plan.Took](ctx, m.guest, "bare-statuses", m.count)
		if err := m.note(err, statuses, bare, took.Seconds, "s"); err != nil {
			return err
		}
	}
	if !m.options.wants(keepalived) || m.count > keepalivedMost || !m.wants(fromNothing, memory, takeover) {
		return nil
	}
	took, err := ask[plan.Took](ctx, m.guest, "keepalived", m.count)
	if err := m.note(err, fromNothing, keepalived, took.Seconds, "s"); err != nil {
		return err
	}
	has, err := ask[plan.Memory](ctx, m.guest, "keepalived-memory", m.count)
	if err := m.note(err, memory, keepalived, has.Resident, "MB"); err != nil || !m.wants(takeover) {
		return err
	}
	if _, err := ask[plan.Took](ctx, m.guest, "keepalived-second", m.count); err != nil {
		return err
	}
	seen, err := ask[plan.Announced](ctx, m.guest, plan.CutOf+plan.Director1, m.count)
	if err := m.note(err, takeover1st, keepalived, seen.First, "s"); err != nil {
		return err
	}
	return m.note(nil, takeover, keepalived, seen.Last, "s")
}

// prepare makes the objects and the network.
func (g *guest) prepare(ctx context.Context, count int, by []v1alpha1.HealthCheck) error {
	if err := g.run(ctx, "up"); err != nil { // ends earlier directors, too
		return err
	}
	if err := g.api.ForgetDirectors(ctx); err != nil {
		return err
	}
	if err := setCount(ctx, g.api, 0, nil); err != nil {
		return err
	}
	return setCount(ctx, g.api, count, by)
}

func (m *measurement) memory(ctx context.Context) error {
	has, err := ask[plan.Memory](ctx, m.guest, "memory", m.count)
	if err := m.note(err, memory, ours, has.Resident, "MB"); err != nil {
		return err
	}
	return m.note(nil, memoryPeak, ours, has.Peak, "MB")
}

func (m *measurement) rest(ctx context.Context) error {
	took, err := ask[plan.Cost](ctx, m.guest, "cost", m.count)
	if err := m.note(err, restCPU, ours, 100*took.CPUShare, "% of a processor"); err != nil {
		return err
	}
	return m.note(nil, restAsked, ours, took.RequestsPerMinute, "a minute")
}

func (m *measurement) oneChange(ctx context.Context) error {
	all, err := ask[[]plan.Took](ctx, m.guest, "one-change", m.count)
	var seconds []float64
	for _, one := range all {
		seconds = append(seconds, one.Seconds)
	}
	return m.note(err, oneChange, ours, medianOf(seconds), "s")
}

func (m *measurement) restart(ctx context.Context) error {
	seen, err := ask[plan.Restart](ctx, m.guest, "restart", m.count)
	if err := m.note(err, restart, ours, float64(seen.Failed), fmt.Sprintf("of %d requests lost", seen.Requests)); err != nil {
		return err
	}
	for _, reason := range seen.Errors {
		fmt.Fprintln(m.out, "        lost:", reason)
	}
	return m.note(nil, restartEdit, ours, float64(seen.Writes), "entries written")
}

// statuses has all real servers fail and come back. The time counts from when the kernel
// has all of them again, and every status is wrong or on its way. They fail before the
// first statuses are written, which spares one write of each.
func (m *measurement) statuses(ctx context.Context) error {
	if err := m.run(ctx, "fail"); err != nil {
		return err
	}
	if _, err := awaitStatuses(ctx, m.api, m.count, isDown); err != nil {
		return err
	}
	m.say("all statuses show that the real servers have failed")
	var changed, right time.Time
	group, watching := errgroup.WithContext(ctx)
	group.Go(func() error {
		var err error
		right, err = awaitStatuses(watching, m.api, m.count, isReady)
		return err
	})
	group.Go(func() error {
		_, err := ask[plan.Took](watching, m.guest, "recover", m.count)
		changed = time.Now()
		return err
	})
	err := group.Wait()
	return m.note(err, statuses, ours, max(0, right.Sub(changed).Seconds()), "s")
}

// firstStatuses times the statuses of a director that has just filled its kernel. With thousands
// its election takes no time beside them, and a failure of all servers would take minutes more.
func (m *measurement) firstStatuses(ctx context.Context, filled time.Time) error {
	right, err := awaitStatuses(ctx, m.api, m.count, isReady)
	return m.note(err, statuses, ours, right.Sub(filled).Seconds(), "s")
}

// replaceActive begins anew with a director that sees one virtual server. A standby cannot tell
// how many the director had that it takes over from.
func (m *measurement) replaceActive(ctx context.Context) error {
	if err := errors.Join(m.run(ctx, "up"), m.api.ForgetDirectors(ctx)); err != nil {
		return err
	}
	_, err := ask[plan.Took](ctx, m.guest, "small-director", m.count)
	return err
}

// takeover starts the second director and ends the machine of the active one.
func (m *measurement) takeover(ctx context.Context) error {
	if m.count > onceAbove {
		if err := m.replaceActive(ctx); err != nil {
			return err
		}
	}
	if _, err := ask[plan.Took](ctx, m.guest, "second", m.count); err != nil {
		return err
	}
	m.say("the standby has the table")
	if _, _, err := awaitPair(ctx, m.api); err != nil {
		return err
	}
	if err := awaitCalm(ctx, m.api); err != nil {
		return err
	}
	active, standby, err := awaitPair(ctx, m.api)
	if err != nil {
		return err
	}
	if err := m.profile(ctx, standby, "standby"); err != nil {
		return err
	}
	seen, err := ask[plan.Announced](ctx, m.guest, plan.CutOf+active, m.count)
	if err := m.note(err, takeover1st, ours, seen.First, "s"); err != nil {
		return err
	}
	return errors.Join(m.note(nil, takeover, ours, seen.Last, "s"), m.profile(ctx, standby, takeover))
}

// say shows a line of progress, with how long the round has taken so far.
func (m *measurement) say(format string, args ...any) {
	fmt.Fprintf(m.out, "%5.0f s %6d  %s\n", time.Since(m.began).Seconds(), m.count, fmt.Sprintf(format, args...))
}

// note keeps and shows a value, unless there was an error.
func (m *measurement) note(err error, figure figure, system system, value float64, unit string) error {
	if err != nil {
		return err
	}
	m.say("%-14s %-11s %9.3f %s", figure, system, value, unit)
	return m.results.add(row{
		VirtualServers: m.count, Figure: figure, System: system, Value: value, Unit: unit,
		Round: m.number, At: time.Now().Format(time.RFC3339), Commit: m.commit, Machine: m.machine,
	})
}

// saveLogs keeps what the directors wrote in a part of the round.
func (m *measurement) saveLogs(ctx context.Context, part string) error {
	text, err := m.lab.Output(ctx, stage.Guest, "sh", "-c", "cd "+plan.LogDir+" && tail -n 3000 *.log")
	if err != nil {
		return err
	}
	return stage.WriteFile(filepath.Join(m.options.logs, fmt.Sprintf("%d-%d-%s.log", m.count, m.number, part)), []byte(text))
}
