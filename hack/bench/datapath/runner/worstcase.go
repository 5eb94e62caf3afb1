package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// sparsePause exceeds the lifetime of a cached flow.
	sparsePause = 1100 * time.Millisecond
	// warmSweeps create the flows in IPVS, conntrack and the cache.
	warmSweeps = 2
	// concurrentSweeps take more than a second, so they include the misses that renew the flows.
	concurrentSweeps = 6
	// udpTimeout is in seconds. All hosts share the hash table of IPVS, which must be empty again for the next path.
	udpTimeout = 3
)

// measureWorstCases takes one IPv4 sample of each path and each of plan.WorstCases.
func measureWorstCases(ctx context.Context, paths []plan.Path) (samples []plan.Sample, err error) {
	err = unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 2 * plan.ConcurrentFlows, Max: 2 * plan.ConcurrentFlows})
	for _, host := range append(plan.Directors(), plan.NATDirector) {
		_, timeoutErr := network.Run(ctx, host.Name, "", "ipvsadm", "--set", "0", "0", strconv.Itoa(udpTimeout))
		err = errors.Join(err, timeoutErr)
	}
	if err := errors.Join(err, excludeRuntime()); err != nil {
		return nil, err
	}
	for _, path := range append([]plan.Path{plan.Direct()}, paths...) {
		for _, workload := range plan.WorstCases() {
			instructions, err := sampleFlows(path, workload)
			if err != nil {
				return nil, fmt.Errorf("%s on path %s: %w", workload, path.Name, err)
			}
			samples = append(samples, plan.Sample{Path: path.Name, Workload: workload, Instructions: instructions})
		}
		time.Sleep(2 * udpTimeout * time.Second)
	}
	return samples, nil
}

// sampleFlows returns the instructions for one operation while several flows take turns. For
// plan.Concurrent that is the mean, because the median would hide the misses.
func sampleFlows(path plan.Path, workload plan.Workload) (int64, error) {
	server, err := listen(path, workload, plan.IPv4)
	defer server.close()
	if err := errors.Join(err, selectPath(path, plan.IPv4)); err != nil {
		return 0, err
	}
	count := operations
	if workload == plan.Concurrent {
		count = plan.ConcurrentFlows
	}
	flows := slices.Repeat([]endpoints{*server}, count)
	defer func() {
		for i := range flows {
			closeAll(&flows[i].client, &flows[i].server)
		}
	}()
	err = network.Do(plan.Client.Name, func() (err error) {
		for i := 0; i < count && err == nil; i++ {
			err = flows[i].connect()
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	if workload != plan.Concurrent {
		costs, err := sweep(flows, 1, sparsePause)
		slices.Sort(costs)
		return costs[count/2], err
	}
	costs, err := sweep(flows, concurrentSweeps, 0)
	var total int64
	for _, cost := range costs {
		total += cost
	}
	return total / int64(len(costs)), err
}

// sweep runs one operation on each flow after each pause, and returns the costs after warmSweeps.
func sweep(flows []endpoints, sweeps int, pause time.Duration) (costs []int64, err error) {
	operation := (*endpoints).exchange
	if flows[0].kind == unix.SOCK_DGRAM {
		operation = (*endpoints).datagram
	}
	costs = make([]int64, (warmSweeps+sweeps)*len(flows))
	for i := 0; i < len(costs) && err == nil; i++ {
		if i%len(flows) == 0 {
			time.Sleep(pause)
		}
		began := time.Now()
		err = operation(&flows[i%len(flows)])
		costs[i] = time.Since(began).Nanoseconds()
	}
	return costs[warmSweeps*len(flows):], err
}
