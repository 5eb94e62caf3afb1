package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// operations is the size of a sample. It is small because the counts hardly vary, and because all
	// hosts share the hash tables of IPVS and conntrack, which closed connections fill.
	operations = 31
	// syncFlushDelay exceeds the time for which the sync daemon batches connections.
	syncFlushDelay = 4 * time.Second
)

// excludeRuntime keeps the Go runtime's own threads from interrupting the caller's operations.
func excludeRuntime() error {
	runtime.LockOSThread()
	debug.SetGCPercent(-1)
	return setRealTime(0, 1)
}

// measure takes a sample of every path before it repeats one.
func measure(rounds int, paths []plan.Path) (samples []plan.Sample, err error) {
	if err := excludeRuntime(); err != nil {
		return nil, err
	}
	for _, workload := range slices.Repeat(plan.Workloads(), rounds) {
		for _, path := range append([]plan.Path{plan.Direct()}, paths...) {
			if path.TCPOnly && workload == plan.Datagram {
				continue
			}
			for _, f := range plan.Families() {
				instructions, err := sample(path, workload, f, operations)
				if err != nil {
					return nil, err
				}
				samples = append(samples, plan.Sample{Path: path.Name, Workload: workload, Family: f, Instructions: instructions})
			}
		}
	}
	return samples, nil
}

// sample returns the median number of instructions for one of count operations. The median excludes
// timer interrupts.
func sample(path plan.Path, workload plan.Workload, f plan.Family, count int) (int64, error) {
	e, err := listen(path, workload, f)
	defer e.close()
	if err := errors.Join(err, selectPath(path, f)); err != nil {
		return 0, fmt.Errorf("preparing path %s: %w", path.Name, err)
	}
	operation := map[plan.Workload]func() error{
		plan.Datagram: e.datagram, plan.Exchange: e.exchange, plan.Connection: e.connection, plan.Foreign: e.exchange,
	}[workload]
	var cost int64
	err = network.Do(plan.Client.Name, func() (err error) {
		if workload != plan.Connection {
			err = e.connect()
		}
		if err == nil {
			cost, err = medianCost(operation, count)
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("%s over %s on path %s: %w", workload, f, path.Name, err)
	}
	return cost, nil
}

func medianCost(operation func() error, count int) (int64, error) {
	costs := make([]int64, count)
	for i := range costs {
		began := time.Now()
		if err := operation(); err != nil {
			return 0, err
		}
		costs[i] = time.Since(began).Nanoseconds()
	}
	slices.Sort(costs)
	return costs[count/2], nil
}

// measureSync measures the kernel threads of connection sync, which run outside the packet's path.
func measureSync(ctx context.Context, connections int, path plan.Path) (plan.SyncCost, error) {
	before, err := syncTotals(ctx)
	if err != nil {
		return before, err
	}
	if _, err := sample(path, plan.Connection, plan.IPv4, connections); err != nil {
		return before, err
	}
	after, err := syncTotals(ctx)
	n := int64(connections)
	standbys := int64(len(plan.Directors()) - 1)
	return plan.SyncCost{Sender: (after.Sender - before.Sender) / n, Receiver: (after.Receiver - before.Receiver) / n / standbys}, err
}

// syncTotals returns the instructions that all sync daemons have run, once they are idle.
func syncTotals(ctx context.Context) (total plan.SyncCost, err error) {
	if err := waiting.For(ctx, syncFlushDelay); err != nil {
		return total, err
	}
	for name, sum := range map[string]*int64{"ipvs-m:": &total.Sender, "ipvs-b:": &total.Receiver} {
		for _, thread := range kernelThreads(name) {
			used, usageErr := programs.ProcessUsage(thread)
			*sum, err = *sum+used.CPU.Nanoseconds(), errors.Join(err, usageErr)
		}
	}
	return total, err
}
