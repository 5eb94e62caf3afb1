package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/route"
	"github.com/lvs-operator/lvs-operator/internal/platform/capability"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// restoreTimeout bounds the cleanup at exit.
const restoreTimeout = 15 * time.Second

// runCommand configures the host. Unless --once is set, it repairs the configuration until ctx
// ends, and then restores the host.
func runCommand(ctx context.Context, o options, stderr io.Writer) error {
	log := slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: o.logLevel}))
	return withHost(ctx, o, func(host hostKernel) error {
		dir := realserver.StateDir(o.stateDir)
		reconciler := realserver.Reconciler{Host: host, VIPs: o.vips, Interval: o.interval, Log: log}
		if err := reconciler.SetUp(ctx); err != nil {
			return err
		}
		tunnel := route.HostTunnel{End: host.tunnel, VIPs: o.vips, From: o.tunnelFrom}
		if err := setUpTunnel(ctx, dir, tunnel); err != nil {
			return errors.Join(err, restore(ctx, dir, host))
		}
		if err := dir.SaveVIPs(o.vips); err != nil {
			return errors.Join(err, restore(ctx, dir, host))
		}
		log.Info("Configured this host as a real server", "vips", o.vips, "version", version.Get())
		if o.once {
			return nil
		}
		var maintaining sync.WaitGroup
		if o.tunnel {
			maintaining.Go(func() { realserver.MaintainTunnel(ctx, tunnel, o.interval, log) })
		}
		reconciler.Run(ctx)
		maintaining.Wait()
		if err := restore(ctx, dir, host); err != nil {
			return err
		}
		log.Info("Restored the host's original configuration")
		return nil
	})
}

// stopCommand undoes the changes of a process that has exited.
func stopCommand(ctx context.Context, o options, stdout io.Writer) error {
	err := withHost(ctx, o, func(host hostKernel) error {
		return restore(ctx, realserver.StateDir(o.stateDir), host)
	})
	if err == nil {
		fmt.Fprintln(stdout, "Restored the host's original configuration.")
	}
	return err
}

// statusCommand prints the host's state and returns the exit status.
func statusCommand(ctx context.Context, o options, stdout, stderr io.Writer) int {
	status, err := readStatus(ctx, o)
	if err != nil {
		printError(stderr, err)
		return exitUnknown
	}
	fmt.Fprint(stdout, status)
	if !status.Complete() {
		return exitNotConfigured
	}
	return exitSuccess
}

func readStatus(ctx context.Context, o options) (status realserver.Status, err error) {
	dir := realserver.StateDir(o.stateDir)
	if status.VIPs, err = dir.VIPs(); err != nil {
		return status, err
	}
	if status.Owner, err = dir.LockHolder(); err != nil {
		return status, err
	}
	host, err := open(o)
	if err != nil {
		return status, err
	}
	defer func() { _ = host.Close() }()
	if status.State, err = host.Observe(ctx); err == nil {
		err = readTunnelStatus(ctx, dir, host.tunnel, &status)
	}
	return status, err
}

// restore ignores the cancellation of ctx, because it runs during shutdown.
func restore(ctx context.Context, dir realserver.StateDir, host hostKernel) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	if err := errors.Join(restoreTunnel(ctx, dir, host.tunnel), host.Restore(ctx)); err != nil {
		return fmt.Errorf("restoring the original configuration: %w", err)
	}
	return dir.ClearVIPs()
}

// withHost calls fn while it holds the host's lock.
func withHost(ctx context.Context, o options, fn func(hostKernel) error) error {
	if err := checkCapability(); err != nil {
		return err
	}
	lock, err := realserver.StateDir(o.stateDir).Lock(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	host, err := open(o)
	if err != nil {
		return err
	}
	defer func() { _ = host.Close() }()
	return fn(host)
}

// hostKernel is the host's VIPs and its tunnel end.
type hostKernel struct {
	*loopback.RealServer
	tunnel *route.TunnelEnd
}

func open(o options) (host hostKernel, err error) {
	namespace := netns.Options{Sysctls: o.sysctls, StateDir: o.stateDir}
	if host.RealServer, err = loopback.NewRealServer(namespace); err != nil {
		return host, err
	}
	if host.tunnel, err = route.NewTunnelEnd(namespace); err != nil {
		return host, errors.Join(err, host.RealServer.Close())
	}
	return host, nil
}

// Close releases the sockets.
func (h hostKernel) Close() error { return errors.Join(h.RealServer.Close(), h.tunnel.Close()) }

// checkCapability fails early, so that a lack of privileges leaves no partial configuration.
func checkCapability() error { return capability.Require(capability.NetAdmin) }
