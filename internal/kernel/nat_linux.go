package kernel

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// SetTranslation passes the NAT destinations and gateways of all VIPs to the guard. While the guard
// is disabled or unprepared, it only stores them. Until the first call, an earlier process's apply.
func (c *Client) SetTranslation(ctx context.Context, t netstate.Translation) error {
	before := c.Guard.update(func(config *guardConfig) { config.nat = &t })
	if !before.enabled() || before.nat == nil && t.Empty() {
		return nil
	}
	if err := c.Guard.reconcile(ctx); err != nil {
		return fmt.Errorf("programming the guard for NAT: %w", err)
	}
	return nil
}

// CheckForwarding returns netstate.ErrForwardingDisabled if the node does not route packets from a
// real server. A director never enables forwarding: for IPv6 that discards the routes from router
// advertisements.
func (c *Client) CheckForwarding(ctx context.Context, server netip.Addr) error {
	setting := "ipv6/conf/all/forwarding"
	if server.Is4() {
		reach, err := c.Routes.Reach(ctx, server)
		if err != nil || reach.Link == "" {
			return err
		}
		setting = sysctl.ConfPath(reach.Link, "forwarding")
	}
	return c.ns.Run(ctx, func() error {
		value, err := c.sysctls.Read(setting)
		if value == "0" {
			return fmt.Errorf("%w; on the director's node, run: sysctl -w net/%s=1", netstate.ErrForwardingDisabled, setting)
		}
		return err
	})
}
