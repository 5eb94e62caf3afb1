package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

// measureChecks compares the CPU time of health checks in a director and in keepalived. It also
// writes the table into a page, unless page is empty. The table has only ratios: make bench-rest measures
// the time itself, but without IPVS, which keepalived's checker needs.
func measureChecks(ctx context.Context, rig *harness.Rig, page string, out io.Writer) error {
	var table strings.Builder
	out = io.MultiWriter(&table, out)
	origin, _ := harness.Summarize(rig.Origin())
	fmt.Fprint(out, origin, "\n\n| Check | Checks per minute, keepalived | Checks per minute, ours | Our CPU time per check, against keepalived |\n|---|---|---|---|\n")
	base, err := checkUsage(ctx, rig, "from-nothing", healthCheck(v1alpha1.HealthCheckTCP, time.Hour))
	if err != nil {
		return err
	}
	for _, kind := range []v1alpha1.HealthCheckType{v1alpha1.HealthCheckTCP, v1alpha1.HealthCheckHTTP} {
		baseline, err := checkUsage(ctx, rig, "keepalived-"+string(kind), nil)
		if err != nil {
			return err
		}
		baselineCost := baseline.CPUSeconds / baseline.Checks
		director, err := checkUsage(ctx, rig, "from-nothing", healthCheck(kind, plan.FastCheckSeconds*time.Second))
		if err != nil {
			return err
		}
		directorCost := (director.CPUSeconds - base.CPUSeconds) / director.Checks
		fmt.Fprintf(out, "| %s | %.0f | %.0f | %.1f× |\n", kind, baseline.Checks, director.Checks, directorCost/baselineCost)
	}
	if page == "" {
		return nil
	}
	return harness.BenchmarkSection("checks", "bench-checks").Write(page, table.String())
}

// checkUsage starts a system on new hosts with the given step, and measures its health checks.
func checkUsage(ctx context.Context, rig *harness.Rig, startStep string, checks []v1alpha1.HealthCheck) (plan.CheckUsage, error) {
	if err := prepare(ctx, rig, plan.CheckedVirtualServers, checks); err != nil {
		return plan.CheckUsage{}, err
	}
	if _, err := runStep[float64](ctx, rig, startStep, plan.CheckedVirtualServers); err != nil {
		return plan.CheckUsage{}, err
	}
	return runStep[plan.CheckUsage](ctx, rig, "check-usage", plan.CheckedVirtualServers)
}
