package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// up makes the network anew and starts the real servers.
func up(ctx context.Context) error {
	if err := hosts.Remove(ctx, plan.Machines()); err != nil {
		return err
	}
	if err := os.RemoveAll(plan.RunDir); err != nil {
		return fmt.Errorf("clearing %s: %w", plan.RunDir, err)
	}
	if err := hosts.Build(ctx, plan.Machines()); err != nil {
		return err
	}
	// Virtual network cards share one queue a processor, and lose what comes while it is full.
	if err := os.WriteFile("/proc/sys/net/core/netdev_max_backlog", []byte("100000"), 0o600); err != nil {
		return fmt.Errorf("making room for packets: %w", err)
	}
	_, err := hosts.Run(ctx, plan.Farm, "", "sysctl", "-qw",
		"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2")
	if err != nil {
		return err
	}
	return startFarm()
}

// startFarm starts the real servers' program.
func startFarm() error {
	own, err := os.Executable()
	if err != nil {
		return fmt.Errorf("looking for this program: %w", err)
	}
	_, err = hosts.Start(plan.Farm, logOf(plan.Farm), []string{own, "serve"})
	return err
}

func logOf(host string) string { return filepath.Join(plan.LogDir, host+".log") }

// startDirector starts a director and returns its process id.
func startDirector(host string) (int, error) { return startDirectorWith(host, cluster.AdminKubeconfig) }

func startDirectorWith(host, kubeconfig string) (int, error) {
	return hosts.Start(host, logOf(host), []string{
		plan.Director, "--node-name", host, "--kubeconfig", kubeconfig,
		"--state-dir", filepath.Join(plan.RunDir, "state-"+host),
	})
}

// fromNothing times a director from its start to the last entry in its kernel.
func fromNothing(ctx context.Context, count int) (any, error) {
	began := time.Now()
	if _, err := startDirector(plan.Director1); err != nil {
		return nil, err
	}
	whole, err := awaitTable(ctx, plan.Director1, count)
	if err != nil {
		return nil, err
	}
	return plan.Took{Seconds: whole.Sub(began).Seconds()}, nil
}

// second starts the other director and times it until it has the whole table too.
func second(ctx context.Context, count int) (any, error) {
	began := time.Now()
	if _, err := startDirector(plan.Director2); err != nil {
		return nil, err
	}
	whole, err := awaitTable(ctx, plan.Director2, count)
	if err != nil {
		return nil, err
	}
	return plan.Took{Seconds: whole.Sub(began).Seconds()}, awaitVIPs(ctx, plan.Director2, count)
}

// failFarm ends the real servers' program. Their machine refuses connections from then on.
func failFarm(ctx context.Context) error {
	own, err := os.Executable()
	if err != nil {
		return fmt.Errorf("looking for this program: %w", err)
	}
	pid, err := processOf(plan.Farm, own)
	if err != nil {
		return err
	}
	return end(ctx, pid)
}

// recoverFarm starts the real servers' program again and times the kernel's table.
func recoverFarm(ctx context.Context, count int) (any, error) {
	began := time.Now()
	if err := startFarm(); err != nil {
		return nil, err
	}
	whole, err := awaitTable(ctx, plan.Director1, count)
	if err != nil {
		return nil, err
	}
	return plan.Took{Seconds: whole.Sub(began).Seconds()}, nil
}
