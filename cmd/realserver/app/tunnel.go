package app

import (
	"context"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// setUpTunnel prepares the tunnel, or removes that of an earlier run if it has no sources.
func setUpTunnel(ctx context.Context, dir realserver.StateDir, tunnel routetable.HostTunnel) error {
	if len(tunnel.From) == 0 {
		return restoreTunnel(ctx, dir, tunnel.End)
	}
	// Save first, so that an interrupted setup is undone.
	if err := dir.SaveTunnelSources(tunnel.From); err != nil {
		return err
	}
	return tunnel.Prepare(ctx)
}

// restoreTunnel does nothing unless a run with this state directory has set up a tunnel.
func restoreTunnel(ctx context.Context, dir realserver.StateDir, end *routetable.TunnelEnd) error {
	if sources, err := dir.TunnelSources(); err == nil && len(sources) == 0 {
		return nil
	}
	if err := end.Restore(ctx); err != nil {
		return err
	}
	return dir.ClearTunnelSources()
}

// readTunnelStatus adds the tunnel, if there is one, to a status that has its VIPs.
func readTunnelStatus(ctx context.Context, dir realserver.StateDir, end *routetable.TunnelEnd, status *realserver.Status) (err error) {
	if status.TunnelSources, err = dir.TunnelSources(); err != nil || len(status.TunnelSources) == 0 {
		return err
	}
	// Even reading nftables is privileged.
	if err := checkCapability(); err != nil {
		return fmt.Errorf("checking the tunnel: %w", err)
	}
	status.TunnelProblems, err = routetable.HostTunnel{End: end, VIPs: status.VIPs, From: status.TunnelSources}.Problems(ctx)
	return err
}
