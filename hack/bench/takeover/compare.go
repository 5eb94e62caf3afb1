package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

// roundTimeout limits a round, not counting its event.
const roundTimeout = 8 * time.Minute

var (
	errMixed   = errors.New("a page cannot combine the results of several commits or machines; --fresh, or FRESH=1 with make, starts over")
	errStarved = errors.New("the machine was too busy for the client to keep its request rate")
)

// compare runs the remaining rounds and reports all results, even if it is interrupted. A round that
// cannot be measured gets a row with its error, and makes compare fail at the end, without publishing.
func compare(ctx context.Context, o options, out io.Writer) error {
	results, err := openResults(o.out, o.fresh)
	if err != nil {
		return err
	}
	all := schedule(o)
	remaining := slices.DeleteFunc(slices.Clone(all), func(r round) bool { return results.has(r, o.again) })
	fmt.Fprintf(out, "%d of %d rounds remain.\n", len(remaining), len(all))
	if len(remaining) > 0 {
		err = runRounds(ctx, o, remaining, results, out)
	}
	if len(results.rows) == 0 || errors.Is(err, errMixed) {
		return err
	}
	fmt.Fprintf(out, "\n%s\nThe results are in %s.\n", report(results.rows), o.out)
	if failed := count(results.rows, func(r row) bool { return r.Error != "" }); failed > 0 {
		return errors.Join(err, fmt.Errorf("%d rounds could not be measured; --again repeats them", failed))
	}
	if o.docs != "" {
		err = errors.Join(err, publish(o.docs, results.rows))
	}
	return err
}

// publish writes the report into a page, unless its rows are not comparable.
func publish(page string, rows []row) error {
	if _, mixed := originOf(rows); mixed {
		return errMixed
	}
	return harness.BenchmarkSection("takeover", "bench-takeover").Write(page, report(rows))
}

func runRounds(ctx context.Context, o options, rounds []round, results *results, out io.Writer) error {
	start, durations := time.Now(), estimates{}
	config := harness.Config{
		Source: o.source, Tools: []string{"./hack/bench/takeover/runner", "./hack/lab/responder"}, Debian: []programs.Debian{programs.Keepalived}, MemoryMiB: 1536,
		Directors: plan.Directors(), VIPs: []v1alpha1.AddressRange{plan.VIP}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24"},
		DefaultWarmUp: true,
	}
	return harness.WithRig(ctx, config, out, func(rig *harness.Rig) error {
		if o.docs != "" && !results.comparableWith(rig.Origin()) {
			return errMixed
		}
		for i, current := range rounds {
			began := time.Now()
			if o.limit > 0 && began.Sub(start)+durations.of(current) > o.limit {
				fmt.Fprintf(out, "The time limit is reached; %d rounds remain for another run.\n", len(rounds)-i)
				return nil
			}
			timing := &stopwatch{last: began}
			result := runRound(ctx, rig, current, o.logs, timing)
			if ctx.Err() != nil {
				return fmt.Errorf("interrupted in %s: %w", current, ctx.Err())
			}
			if err := results.add(result); err != nil {
				return err
			}
			durations.record(current, time.Since(began))
			fmt.Fprintf(out, "%3d/%d  %-44s %s  (%s)\n", i+1, len(rounds), current, outcome(result), timing)
		}
		return nil
	})
}

// runRound measures a round, saves its logs and removes its hosts. Errors are recorded in the row.
func runRound(ctx context.Context, rig *harness.Rig, r round, logDir string, timing *stopwatch) row {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout+r.Event.MaxDuration())
	defer cancel()
	result := row{round: r, Origin: rig.Origin()}
	var err error
	result.Result, err = measure(ctx, rig, r, timing)
	if ctx.Err() == nil {
		log := filepath.Join(logDir, fmt.Sprintf("%s-%s-%d.log", r.name("-"), r.Event, r.Round))
		err = errors.Join(err, rig.SaveLogs(ctx, log), rig.Step(ctx, nil, "down"))
		timing.lap("down")
	}
	if err != nil {
		result.Error = err.Error()
	}
	return result
}

func measure(ctx context.Context, rig *harness.Rig, r round, timing *stopwatch) (plan.Result, error) {
	var result plan.Result
	if r.System == plan.Ours {
		if err := resetObjects(ctx, rig.API, r.Variant); err != nil {
			return result, err
		}
	}
	if err := rig.Step(ctx, nil, "up", string(r.System)); err != nil {
		return result, err
	}
	timing.lap("up")
	if r.System == plan.Ours {
		if err := awaitPair(ctx, rig.API); err != nil {
			return result, err
		}
		timing.lap("pair")
	}
	err := rig.Step(ctx, &result, "measure", string(r.injected()))
	timing.lap("measure")
	if err == nil && result.Starved() {
		err = errStarved
	}
	return result, err
}

func outcome(r row) string {
	if r.Error != "" {
		return "NOT MEASURED: " + r.Error
	}
	return fmt.Sprintf("outage %5d ms, %3d of %d failed, %2d of %d open connections survived",
		r.OutageMs, r.Failed, r.Requests, r.Survived, r.OpenConnections)
}
