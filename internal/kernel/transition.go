//go:build linux

package kernel

import (
	"context"
	"net"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/route"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// This file keeps callers compiling until they use the subpackages.

// Moved names.
type (
	Options              = netns.Options
	ModuleMissing        = kmod.Missing
	Link                 = netdev.Link
	Reach                = route.Reach
	Replies              = route.Replies
	TunnelEnd            = route.TunnelEnd
	RealServer           = loopback.RealServer
	RealServerState      = loopback.RealServerState
	Setting              = loopback.Setting
	HostAddress          = loopback.HostAddress
	Sync                 = ipvs.Sync
	SyncDaemon           = ipvs.SyncDaemon
	SyncState            = ipvs.SyncState
	SchedulerUnavailable = ipvs.SchedulerUnavailable
	Relay                = guard.Relay
)

// Moved names.
const (
	DefaultSysctls    = netns.DefaultSysctls
	DefaultStateDir   = netns.DefaultStateDir
	DefaultTimeout    = netns.DefaultTimeout
	ARPIgnore         = sysctl.ARPIgnore
	ARPAnnounce       = sysctl.ARPAnnounce
	DefaultScheduler  = ipvs.DefaultScheduler
	FallbackScheduler = ipvs.FallbackScheduler
)

// Moved names.
var (
	ErrLostReply       = netns.ErrLostReply
	ErrUnsupported     = netns.ErrUnsupported
	ErrNoLink          = netdev.ErrNoLink
	ErrNoIPVS          = ipvs.ErrNoIPVS
	ErrSyncDaemonTaken = ipvs.ErrSyncDaemonTaken
	ErrSyncRefused     = ipvs.ErrSyncRefused
	SchedulerModule    = ipvs.SchedulerModule
	NewRealServer      = loopback.NewRealServer
	NewReplies         = route.NewReplies
	NewTunnelEnd       = route.NewTunnelEnd
	TracksReplies      = route.TracksReplies
	TrackedConnections = sysctl.TrackedConnections
)

// Link has moved to Client.Links.
func (c *Client) Link(ctx context.Context, name string) (Link, error) {
	return c.Links.Link(ctx, name)
}

// WatchLink has moved to Client.Links.
func (c *Client) WatchLink(ctx context.Context, name string) (<-chan Link, error) {
	return c.Links.WatchLink(ctx, name)
}

// Neighbor has moved to Client.Links.
func (c *Client) Neighbor(ctx context.Context, link string, addr netip.Addr) (net.HardwareAddr, error) {
	return c.Links.Neighbor(ctx, link, addr)
}

// Probe has moved to Client.Links.
func (c *Client) Probe(ctx context.Context, link string, addr netip.Addr) (bool, error) {
	return c.Links.Probe(ctx, link, addr)
}

// Reach has moved to Client.Routes.
func (c *Client) Reach(ctx context.Context, addr netip.Addr) (Reach, error) {
	return c.Routes.Reach(ctx, addr)
}

// WatchRoutes has moved to Client.Routes.
func (c *Client) WatchRoutes(ctx context.Context) (<-chan struct{}, error) {
	return c.Routes.WatchRoutes(ctx)
}

// SetNodes has moved to Client.Delivery.
func (c *Client) SetNodes(ctx context.Context, nodes map[netip.Addr]netip.Addr) error {
	return c.Delivery.SetNodes(ctx, nodes)
}

// SetRelay has moved to Client.Guard.
func (c *Client) SetRelay(ctx context.Context, relay Relay) error {
	return c.Guard.SetRelay(ctx, relay)
}

// SetDirectors has moved to Client.Guard.
func (c *Client) SetDirectors(ctx context.Context, directors []net.HardwareAddr) error {
	return c.Guard.SetDirectors(ctx, directors)
}

// WatchGuard has moved to Client.Guard.
func (c *Client) WatchGuard(ctx context.Context) (<-chan struct{}, error) {
	return c.Guard.WatchGuard(ctx)
}

// SyncConnections has moved to Client.Syncer.
func (c *Client) SyncConnections(ctx context.Context, want Sync) (SyncState, error) {
	return c.Syncer.SyncConnections(ctx, want)
}
