package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// atRest is how long a director is watched that has nothing to do: from one of its
	// audits to the next. With more than manyVIPs these are rarer, and it is three times as long.
	atRest   = 30 * time.Second
	manyVIPs = 2000
	// ticks is how many of /proc's clock ticks a second has, on Linux for x86.
	ticks = 100
	// requestsMetric counts a director's requests to the API server.
	requestsMetric = "rest_client_requests_total"
)

// cost says what a director takes that has nothing to do but its health checks.
func cost(ctx context.Context, count int) (any, error) {
	watched := atRest
	if count > manyVIPs {
		watched *= 3
	}
	pid, err := processOf(plan.Director1, plan.Director)
	if err != nil {
		return nil, err
	}
	before, err := metric(ctx, plan.Director1, requestsMetric)
	if err != nil {
		return nil, err
	}
	busy, err := cpuSeconds(pid)
	if err != nil {
		return nil, err
	}
	if err := waiting.For(ctx, watched); err != nil {
		return nil, err
	}
	later, err := cpuSeconds(pid)
	if err != nil {
		return nil, err
	}
	after, err := metric(ctx, plan.Director1, requestsMetric)
	if err != nil {
		return nil, err
	}
	return plan.Cost{CPUShare: (later - busy) / watched.Seconds(), RequestsPerMinute: (after - before) / watched.Minutes()}, nil
}

// memory says how much memory a director has.
func memory(context.Context, int) (any, error) {
	pid, err := processOf(plan.Director1, plan.Director)
	if err != nil {
		return nil, err
	}
	return memoryOf(pid)
}

func memoryOf(pid int) (plan.Memory, error) {
	var m plan.Memory
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return m, fmt.Errorf("asking for the memory of process %d: %w", pid, err)
	}
	for line := range strings.Lines(string(status)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || fields[2] != "kB" {
			continue
		}
		kilobytes, err := strconv.ParseFloat(fields[1], 64)
		if err != nil {
			return m, fmt.Errorf("reading the memory of process %d: %w", pid, err)
		}
		switch fields[0] {
		case "VmRSS:":
			m.Resident = kilobytes / 1024
		case "VmHWM:":
			m.Peak = kilobytes / 1024
		}
	}
	return m, nil
}

// processOf finds the process of a program on a host.
func processOf(host, program string) (int, error) {
	pids, err := hosts.Residents(host)
	if err != nil {
		return 0, err
	}
	for _, pid := range pids {
		if file, err := os.Readlink(filepath.Join("/proc", strconv.Itoa(pid), "exe")); err == nil && file == program {
			return pid, nil
		}
	}
	return 0, fmt.Errorf("%s does not run on %s", program, host)
}

// cpuSeconds is how long a process has had a processor.
func cpuSeconds(pid int) (float64, error) {
	const userField, systemField = 11, 12 // counted from the state, behind the name in brackets
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("asking for the time of process %d: %w", pid, err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) <= systemField {
		return 0, errors.New("/proc has another format")
	}
	user, err := strconv.ParseFloat(fields[userField], 64)
	system, systemErr := strconv.ParseFloat(fields[systemField], 64)
	return (user + system) / ticks, errors.Join(err, systemErr)
}

// metric adds up what a director's metrics say under a name, whatever the labels.
func metric(ctx context.Context, host, name string) (float64, error) {
	text, err := hosts.Run(ctx, host, "", "curl", "-sSf", "-m", "60", "http://127.0.0.1:7957/metrics")
	if err != nil {
		return 0, err
	}
	sum, found := 0.0, false
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		rest, match := strings.CutPrefix(lines.Text(), name)
		if !match || !strings.HasPrefix(rest, " ") && !strings.HasPrefix(rest, "{") {
			continue
		}
		value, err := strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64)
		if err != nil {
			return 0, fmt.Errorf("reading the metric %s: %w", name, err)
		}
		sum, found = sum+value, true
	}
	if !found {
		return 0, fmt.Errorf("%s has no metric %s", host, name)
	}
	return sum, nil
}
