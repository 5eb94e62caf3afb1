package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// samplePeriod is the interval of a director's audits. With more than manyVIPs, audits are less
	// frequent and the sample is three times as long.
	samplePeriod = 30 * time.Second
	manyVIPs     = 2000
	// requestsMetric counts a director's requests to the API server.
	requestsMetric = "rest_client_requests_total"
)

// idleRequests returns the API requests per minute of a director that has no work but its health checks.
func idleRequests(ctx context.Context, count int) (any, error) {
	period := samplePeriod
	if count > manyVIPs {
		period *= 3
	}
	before, err := programs.Metric(ctx, network.Director1, requestsMetric)
	if err != nil {
		return nil, err
	}
	if err := waiting.For(ctx, period); err != nil {
		return nil, err
	}
	after, err := programs.Metric(ctx, network.Director1, requestsMetric)
	return (after - before) / period.Minutes(), err
}

func directorMemory(context.Context, int) (any, error) {
	pid, err := findProcess(network.Director1, programs.Director)
	if err != nil {
		return nil, err
	}
	return processMemory(pid)
}

// keepalivedMemory returns the total of keepalived's processes.
func keepalivedMemory(context.Context, int) (any, error) {
	pids, err := network.Processes(network.Director1)
	if err != nil {
		return nil, err
	}
	var total plan.Memory
	for _, pid := range pids {
		memory, err := processMemory(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
		total.Resident, total.Peak = total.Resident+memory.Resident, total.Peak+memory.Peak
	}
	return total, nil
}

func processMemory(pid int) (plan.Memory, error) {
	var memory plan.Memory
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return memory, err
	}
	for line := range strings.Lines(string(status)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || fields[2] != "kB" {
			continue
		}
		kib, err := strconv.ParseFloat(fields[1], 64)
		if err != nil {
			return memory, fmt.Errorf("parsing the status of process %d: %w", pid, err)
		}
		switch fields[0] {
		case "VmRSS:":
			memory.Resident = kib / 1024
		case "VmHWM:":
			memory.Peak = kib / 1024
		}
	}
	return memory, nil
}

// cpuSeconds returns the user and system time of a process.
func cpuSeconds(pid int) (float64, error) {
	used, err := programs.ProcessUsage(pid)
	return used.CPU.Seconds(), err
}
