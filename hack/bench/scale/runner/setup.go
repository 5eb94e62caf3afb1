package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

func farmCommand() []string { return []string{programs.Runner, "farm"} }

// up replaces all hosts and starts the real servers.
func up(ctx context.Context) error {
	if err := network.Reset(ctx); err != nil {
		return err
	}
	if err := network.Add(ctx, plan.Hosts()...); err != nil {
		return err
	}
	// All veth devices share one queue per CPU, which drops packets while it is full.
	if err := network.Sysctl("", "net.core.netdev_max_backlog=100000"); err != nil {
		return err
	}
	_, err := network.Start(plan.Farm, plan.Farm, farmCommand()...)
	return err
}

// timeTable starts a program on a host, and returns the seconds until a director's table is complete.
func timeTable(ctx context.Context, count int, host string, command []string) (float64, error) {
	began := time.Now()
	if _, err := network.Start(host, host, command...); err != nil {
		return 0, err
	}
	completed, err := awaitTable(ctx, network.Director1, count)
	return completed.Sub(began).Seconds(), err
}

func startDirector(ctx context.Context, count int) (any, error) {
	return timeTable(ctx, count, network.Director1, programs.DirectorCommand(network.Director1))
}

func failFarm(ctx context.Context) error {
	pid, err := findProcess(plan.Farm, programs.Runner)
	if err != nil {
		return err
	}
	return terminate(ctx, pid)
}

// recoverFarm starts the real servers again, and returns when the director uses all of them.
func recoverFarm(ctx context.Context, count int) (any, error) {
	return timeTable(ctx, count, plan.Farm, farmCommand())
}

func executable(pid int) (string, error) { return os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) }

func findProcess(host, program string) (int, error) {
	pids, err := network.Processes(host)
	if err != nil {
		return 0, err
	}
	for _, pid := range pids {
		if file, err := executable(pid); err == nil && file == program {
			return pid, nil
		}
	}
	return 0, fmt.Errorf("%s is not running on %s", program, host)
}

// terminate sends SIGTERM and waits until the process has exited.
func terminate(ctx context.Context, pid int) error {
	if err := network.Signal([]int{pid}, syscall.SIGTERM); err != nil {
		return err
	}
	return programs.Poll(ctx, 10*time.Millisecond, changeTimeout, func(context.Context) error {
		if _, err := executable(pid); os.IsNotExist(err) {
			return nil
		}
		return fmt.Errorf("process %d is still running", pid)
	})
}

// awaitVIPs waits until a director has reconciled count VIPs since it started.
func awaitVIPs(ctx context.Context, host string, count int) error {
	// The continuous scrapes are a part of the load, and must not delay the director.
	return programs.Poll(ctx, time.Second, tableTimeout, func(ctx context.Context) error {
		vips, err := programs.Metric(ctx, host, "lvs_director_vips")
		if err == nil && int(vips) < count {
			err = fmt.Errorf("%s has %.0f VIPs, want %d", host, vips, count)
		}
		return err
	})
}
