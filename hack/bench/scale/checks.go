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
// writes the table into a page, unless page is empty.
func measureChecks(ctx context.Context, rig *harness.Rig, page string, out io.Writer) error {
	var table strings.Builder
	out = io.MultiWriter(&table, out)
	origin, _ := harness.Summarize(rig.Origin())
	fmt.Fprint(out, origin, "\n\n| check | system | checks per minute | CPU time per check |\n|---|---|---|---|\n")
	base, err := checkUsage(ctx, rig, "from-nothing", healthCheck(v1alpha1.HealthCheckTCP, time.Hour))
	if err != nil {
		return err
	}
	for _, kind := range []v1alpha1.HealthCheckType{v1alpha1.HealthCheckTCP, v1alpha1.HealthCheckHTTP} {
		baseline, err := checkUsage(ctx, rig, "keepalived-"+string(kind), nil)
		if err != nil {
			return err
		}
		baselineMs := 1000 * baseline.CPUSeconds / baseline.Checks
		fmt.Fprintf(out, "| %s | keepalived | %.0f | %.2f ms |\n", kind, baseline.Checks, baselineMs)
		director, err := checkUsage(ctx, rig, "from-nothing", healthCheck(kind, plan.FastCheckSeconds*time.Second))
		if err != nil {
			return err
		}
		directorMs := 1000 * (director.CPUSeconds - base.CPUSeconds) / director.Checks
		fmt.Fprintf(out, "| %s | ours | %.0f | %.2f ms (%.1f×) |\n", kind, director.Checks, directorMs, directorMs/baselineMs)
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
