package app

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
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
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
		tunnel := routetable.HostTunnel{End: host.tunnel, VIPs: o.vips, From: o.tunnelFrom}
		if err := setUpVIPs(ctx, o, host, &reconciler); err != nil {
			return err
		}
		if err := setUpTunnel(ctx, dir, tunnel); err != nil {
			return errors.Join(err, restore(ctx, dir, host))
		}
		if err := errors.Join(pruneLocalClients(ctx, host, o.forwarded), dir.SaveVIPs(o.vips)); err != nil {
			return errors.Join(err, restore(ctx, dir, host))
		}
		log.Info("Configured this host as a real server", "vips", o.vips, "version", version.Get())
		// An application that binds a VIP fails to start unless the address exists. systemd starts the units that
		// follow this one as soon as it is ready, so that is reported only now.
		if err := notifyReady(ctx); err != nil {
			log.Warn("Could not report readiness to systemd", "error", err)
		}
		if o.once {
			return nil
		}
		err := withLocalClients(host, o.forwarded, func(clients *routetable.LocalClients) error {
			var maintaining sync.WaitGroup
			// A repair that is still running could bring back what restore removes, so all of them end first.
			defer maintaining.Wait()
			if o.tunnel {
				maintaining.Go(func() { realserver.Maintain(ctx, "tunnel", tunnel, o.interval, log) })
			}
			if o.forward {
				maintaining.Go(func() { realserver.Maintain(ctx, "routing of local clients", clients, o.interval, log) })
			}
			reconciler.Run(ctx)
			return nil
		})
		if err := errors.Join(err, restore(ctx, dir, host)); err != nil {
			return err
		}
		log.Info("Restored the host's original configuration")
		return nil
	})
}

// setUpVIPs adds the VIPs. After a failure, local clients stay forwarded only if VIPs of an earlier run remain.
func setUpVIPs(ctx context.Context, o options, host hostKernel, reconciler *realserver.Reconciler) error {
	err := forwardLocalClients(ctx, host, o.forwarded)
	if err == nil {
		err = reconciler.SetUp(ctx)
	}
	if err == nil {
		return nil
	}
	remaining, readErr := host.VIPs()
	if readErr == nil && len(remaining) == 0 {
		readErr = pruneLocalClients(context.WithoutCancel(ctx), host, nil)
	}
	return errors.Join(err, readErr)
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
	if err == nil {
		err = readLocalClientsStatus(ctx, host, &status)
	}
	return status, err
}

// restore ignores the cancellation of ctx, because it runs during shutdown.
func restore(ctx context.Context, dir realserver.StateDir, host hostKernel) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	tunnelErr := restoreTunnel(ctx, dir, host.tunnel)
	err := host.Restore(ctx)
	if err == nil {
		// Without their rules, local clients would reach this host's own server for any VIP that is still on lo. The
		// rules are therefore removed only after all VIPs are gone.
		err = pruneLocalClients(ctx, host, nil)
	}
	if err := errors.Join(tunnelErr, err); err != nil {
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
	tunnel    *routetable.TunnelEnd
	namespace netns.Options
}

func open(o options) (host hostKernel, err error) {
	host.namespace = netns.Options{Sysctls: o.sysctls, StateDir: o.stateDir}
	if host.RealServer, err = loopback.NewRealServer(host.namespace); err != nil {
		return host, err
	}
	if host.tunnel, err = routetable.NewTunnelEnd(host.namespace); err != nil {
		return host, errors.Join(err, host.RealServer.Close())
	}
	return host, nil
}

// Close releases the sockets.
func (h hostKernel) Close() error { return errors.Join(h.RealServer.Close(), h.tunnel.Close()) }

// checkCapability fails early, so that a lack of privileges leaves no partial configuration.
func checkCapability() error { return capability.Require(capability.NetAdmin) }
