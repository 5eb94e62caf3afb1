package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// maxRepeated is the largest number of virtual servers that is measured in more than one round.
const maxRepeated = 2000

// measureAll runs the remaining rounds and reports all results, even if it is interrupted.
func measureAll(ctx context.Context, o options, out io.Writer) error {
	if o.checks {
		return withRig(ctx, o, out, func(rig *harness.Rig) error { return measureChecks(ctx, rig, o.docs, out) })
	}
	results, err := openResults(o.out, o.fresh)
	if err != nil {
		return err
	}
	rounds := remaining(o, results)
	fmt.Fprintf(out, "%d rounds remain.\n", len(rounds))
	if len(rounds) > 0 {
		err = withRig(ctx, o, out, func(rig *harness.Rig) error { return measureRounds(ctx, rig, o, rounds, results, out) })
	}
	if len(results.rows) == 0 {
		return err
	}
	fmt.Fprintf(out, "\n%s", report(results.rows))
	if o.docs != "" {
		err = errors.Join(err, harness.BenchmarkSection("scale", "bench-scale").Write(o.docs, report(results.rows)))
	}
	return err
}

// round is one measurement with count virtual servers.
type round struct{ number, count int }

// remaining returns the incomplete rounds in the order in which they run. Every count runs once before
// any repeats. Counts above maxRepeated come last, because deleting their objects takes minutes.
func remaining(o options, results *results) []round {
	var rounds, large []round
	for number := 1; number <= o.rounds; number++ {
		for _, count := range o.counts {
			switch {
			case complete(o, results, count, number):
			case count <= maxRepeated:
				rounds = append(rounds, round{number, count})
			case number == 1:
				large = append(large, round{number, count})
			}
		}
	}
	return append(rounds, large...)
}

// complete reports whether a round has all selected figures and their baselines.
func complete(o options, results *results, count, number int) bool {
	for _, f := range o.figures {
		if !results.has(count, number, lastRecorded(f), ours) {
			return false
		}
		for _, baseline := range baselinesOf(f, count) {
			if o.hasSystem(baseline) && !results.has(count, number, f, baseline) {
				return false
			}
		}
	}
	return true
}

func baselinesOf(f figure, count int) []system {
	baselines := map[figure][]system{
		fromNothing: {ipvsadm, keepalived}, memory: {keepalived}, statuses: {bare},
	}[f]
	return slices.DeleteFunc(baselines, func(s system) bool { return s == keepalived && count > maxKeepalived })
}

// lastRecorded returns the last of the figures that are measured together with f.
func lastRecorded(f figure) figure {
	switch f {
	case idle:
		return idleRequests
	case restart:
		return restartWrites
	case memory:
		return memoryPeak
	default:
		return f
	}
}

func withRig(ctx context.Context, o options, out io.Writer, measure func(*harness.Rig) error) error {
	config := harness.Config{
		Source: o.source, Tools: []string{"./hack/bench/scale/runner"}, Debian: []programs.Debian{programs.Keepalived}, MemoryMiB: o.memoryMiB,
		Directors: []network.Host{plan.Director()}, VIPs: []v1alpha1.AddressRange{plan.VIPRange}, RealServers: []v1alpha1.AddressRange{plan.ServerRange},
	}
	if o.profile != "" {
		dir, err := os.MkdirTemp("", "lvs-scale-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if config.Director, err = buildProfiledDirector(ctx, o.source, dir); err != nil {
			return err
		}
	}
	return harness.WithRig(ctx, config, out, measure)
}

func measureRounds(ctx context.Context, rig *harness.Rig, o options, rounds []round, results *results, out io.Writer) error {
	var errs error
	for _, r := range rounds {
		m := &measurement{round: r, rig: rig, options: o, results: results, out: out}
		err := m.measure(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted at %d virtual servers, round %d: %w", r.count, r.number, ctx.Err())
		}
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("measuring %d virtual servers, round %d: %w", r.count, r.number, err))
		}
	}
	return errs
}

// runStep runs a step of the runner with count virtual servers, and returns its result.
func runStep[T any](ctx context.Context, rig *harness.Rig, step string, count int) (T, error) {
	var result T
	err := rig.Step(ctx, &result, step, strconv.Itoa(count))
	return result, err
}
