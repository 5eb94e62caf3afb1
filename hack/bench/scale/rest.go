package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// restWarmUp lets the repeated announcements and the first probes of a new pair pass.
const restWarmUp = 15 * time.Second

var restRoles = [...]string{"active", "standby", "active, with routed pods", "standby, with routed pods", "agent"}

// restSamples are the rounds of one checkout, by role.
type restSamples struct {
	origin        harness.Origin
	cpu, switches [len(restRoles)][]float64
}

// compareRest measures a pair of directors from each checkout, in alternating rounds. They first have one
// VIP with hosts, and then a second one with a pod on each of two workers.
func compareRest(ctx context.Context, o options, out io.Writer) error {
	all := make([]restSamples, len(o.rest))
	for i := range o.rounds * len(all) {
		o.source = o.rest[i%len(all)]
		err := withRig(ctx, o, out, func(rig *harness.Rig) error {
			return all[i%len(all)].measure(ctx, &measurement{round: round{count: 1}, rig: rig, options: o})
		})
		if err != nil {
			return fmt.Errorf("measuring %s: %w", o.source, err)
		}
	}
	fmt.Fprint(out, restComparison(all))
	if o.docs == "" {
		return nil
	}
	return harness.BenchmarkSection("rest", "bench-rest").Write(o.docs, restComparison(all))
}

func (s *restSamples) measure(ctx context.Context, m *measurement) error {
	if err := prepare(ctx, m.rig, 1, healthCheck(v1alpha1.HealthCheckTCP, plan.DefaultCheckSeconds*time.Second)); err != nil {
		return err
	}
	for _, step := range []string{"from-nothing", "second"} {
		if _, err := runStep[float64](ctx, m.rig, step, 1); err != nil {
			return err
		}
	}
	s.origin = m.rig.Origin()
	if err := s.sample(ctx, m, 0); err != nil {
		return err
	}
	if err := addRoutedPods(ctx, m.rig); err != nil {
		return err
	}
	m.count++
	return s.sample(ctx, m, len(plan.Directors()), plan.Workers()[0].Name)
}

// sample measures the directors and some agents, as the restRoles from firstRole on.
func (s *restSamples) sample(ctx context.Context, m *measurement, firstRole int, agents ...string) error {
	if err := waiting.For(ctx, restWarmUp); err != nil {
		return err
	}
	active, standby, err := awaitPair(ctx, m.rig.API)
	if err != nil {
		return err
	}
	if err := m.profile(ctx, active, fromNothing); err != nil {
		return err
	}
	used, err := runStep[map[string]plan.RestUsage](ctx, m.rig, "pair-usage", 1+len(agents))
	for i, host := range append([]string{active, standby}, agents...) {
		role := firstRole + i
		s.cpu[role] = append(s.cpu[role], 100*used[host].CPUShare)
		s.switches[role] = append(s.switches[role], used[host].SwitchesPerSecond)
	}
	return errors.Join(err, m.profile(ctx, active, idle))
}

func restComparison(all []restSamples) string {
	var table strings.Builder
	origin, _ := harness.Summarize(all[len(all)-1].origin)
	fmt.Fprint(&table, origin, "\n\n| process | commit | CPU | context switches per second |\n|---|---|---|---|\n")
	for role, name := range restRoles {
		for _, s := range all {
			cpu, switches := median(s.cpu[role]), median(s.switches[role])
			fmt.Fprintf(&table, "| %s | %s | %.1f %% (%.2f×) | %.0f (%.2f×) |\n",
				name, s.origin.Commit, cpu, cpu/median(all[0].cpu[role]), switches, switches/median(all[0].switches[role]))
		}
	}
	return table.String()
}
