package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// checking says what the first director's host does in a minute, whichever system runs there.
func checking(ctx context.Context, _ int) (any, error) {
	// Both systems spread their first checks over an interval, and elect meanwhile.
	if err := waiting.For(ctx, 2*plan.CheckSeconds*time.Second); err != nil {
		return nil, err
	}
	before, err := checkedSoFar(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := waiting.For(ctx, atRest); err != nil {
		return nil, err
	}
	after, err := checkedSoFar(ctx)
	minutes := time.Since(began).Minutes()
	return plan.Checking{CPUSeconds: (after.CPUSeconds - before.CPUSeconds) / minutes, Checks: (after.Checks - before.Checks) / minutes}, err
}

func checkedSoFar(ctx context.Context) (plan.Checking, error) {
	var sum plan.Checking
	pids, err := hosts.Residents(plan.Director1)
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
	counters, err := hosts.Run(ctx, plan.Farm, "", "grep", "^Tcp:", "/proc/net/snmp")
	if err != nil {
		return sum, err
	}
	// A line of names, and one of values.
	words := strings.Fields(counters)
	column := slices.Index(words[:len(words)/2], "PassiveOpens")
	if column < 0 {
		return sum, errors.New("/proc/net/snmp does not count accepted connections")
	}
	if sum.Checks, err = strconv.ParseFloat(words[len(words)/2+column], 64); err != nil {
		return sum, fmt.Errorf("counting accepted connections: %w", err)
	}
	return sum, nil
}
