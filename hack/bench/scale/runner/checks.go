package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// checkUsage measures the health checks of whichever system runs on the director's host.
func checkUsage(ctx context.Context, _ int) (any, error) {
	// Skip the startup: both systems spread their first checks over one interval and hold an election.
	if err := waiting.For(ctx, 2*plan.FastCheckSeconds*time.Second); err != nil {
		return nil, err
	}
	before, err := checkTotals(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := waiting.For(ctx, samplePeriod); err != nil {
		return nil, err
	}
	after, err := checkTotals(ctx)
	minutes := time.Since(began).Minutes()
	return plan.CheckUsage{CPUSeconds: (after.CPUSeconds - before.CPUSeconds) / minutes, Checks: (after.Checks - before.Checks) / minutes}, err
}

func checkTotals(ctx context.Context) (plan.CheckUsage, error) {
	var sum plan.CheckUsage
	pids, err := network.Processes(network.Director1)
	if err != nil {
		return sum, err
	}
	for _, pid := range pids {
		seconds, err := cpuSeconds(pid)
		if err != nil {
			return sum, err
		}
		sum.CPUSeconds += seconds
	}
	counters, err := network.Run(ctx, plan.Farm, "", "grep", "^Tcp:", "/proc/net/snmp")
	if err != nil {
		return sum, err
	}
	// The first half of the fields are names, and the second half are their values.
	fields := strings.Fields(counters)
	// The first counter has complete handshakes, and the second those that a half-open check has reset.
	for _, name := range []string{"PassiveOpens", "AttemptFails"} {
		column := slices.Index(fields[:len(fields)/2], name)
		if column < 0 {
			return sum, fmt.Errorf("/proc/net/snmp lacks the counter %s", name)
		}
		count, err := strconv.ParseFloat(fields[len(fields)/2+column], 64)
		if err != nil {
			return sum, fmt.Errorf("reading the counter %s: %w", name, err)
		}
		sum.Checks += count
	}
	return sum, nil
}
