// Package vipcheck implements the health check health.VIP, which needs the announcement interface. Start with Checks.Check.
package vipcheck

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var errNoLink = fmt.Errorf("%w: the announcement interface is not ready", health.ErrInconclusive)

// Network probes hosts on one link.
type Network interface {
	Probe(ctx context.Context, targets []netip.Addr) (neighbor.Result, error)
}

// Link is the link on which the checks run.
type Link struct {
	Network Network
	// Origin returns the source for connections, and whether the link is ready.
	Origin func() (vipprobe.Prober, bool)
	// Connect connects to services on another host the way a client on the link does.
	Connect func(context.Context, vipprobe.Prober, vipprobe.Director, []netstate.ServiceKey) ([]vipprobe.Result, error)
	// Firewall returns, for each source, the first chain of this node that appears to drop a service's packets, or nil.
	Firewall func(context.Context, netstate.ServiceKey, []netip.Addr) (map[netip.Addr]*telemetry.Chain, error)
	// ReversePath returns the filter of this node that drops traffic of a service, or the zero Filter.
	ReversePath func(netstate.ServiceKey) telemetry.Filter
}

// Checks runs the checks on the link to each host. They are inconclusive without one. The zero
// value is ready to use.
type Checks struct {
	links atomic.Pointer[func(netip.Addr) *Link]
}

// Use sets the function that returns the link to a host, or nil if there is none. It applies until
// stop is called.
func (c *Checks) Use(linkTo func(netip.Addr) *Link) (stop func()) {
	c.links.Store(&linkTo)
	return func() { c.links.Store(nil) }
}

func (c *Checks) linkTo(host netip.Addr) *Link {
	if linkTo := c.links.Load(); linkTo != nil {
		return (*linkTo)(host)
	}
	return nil
}

// Tunnel is vipprobe.Prober.Tunnel on the link of the VIP.
func (c *Checks) Tunnel(ctx context.Context, node, vip netip.Addr) (answered bool, err error) {
	link := c.linkTo(vip)
	if link == nil {
		return false, errNoLink
	}
	origin, ready := link.Origin()
	if !ready {
		return false, errNoLink
	}
	return origin.Tunnel(ctx, node, vip)
}

// Check implements health.Checker. It connects to the VIP on one real server, with the frames that direct routing
// sends. It detects a server that lacks the VIP on lo or does not listen on it.
func (c *Checks) Check(ctx context.Context, target health.Target) (health.Feedback, error) {
	link := c.linkTo(target.Server.Addr())
	if link == nil {
		return health.Feedback{}, errNoLink
	}
	return health.Feedback{}, link.checkVIP(ctx, target)
}

func (l *Link) checkVIP(ctx context.Context, target health.Target) error {
	origin, ready := l.Origin()
	if !ready {
		return errNoLink
	}
	server := target.Server.Addr()
	found, err := l.Network.Probe(ctx, []netip.Addr{server})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case len(found.Answers[server]) == 0:
		return errors.New("the host does not answer")
	}
	to := vipprobe.Director{Node: server.String(), MAC: found.Answers[server][0][:], IsServer: true}
	service := netstate.ServiceKey{Key: netstate.Key{Addr: target.Addr}, Protocol: netstate.TCP, Port: target.Port}
	switch results, err := l.Connect(ctx, origin, to, []netstate.ServiceKey{service}); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil || len(results) != 1:
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case results[0].State == vipprobe.Reached:
		return nil
	case results[0].State == vipprobe.Refused, results[0].State == vipprobe.RoutedBack:
		return errors.New("it refuses connections to the VIP: it lacks the VIP on lo, or no program listens there")
	case results[0].State == vipprobe.Dropped:
		return errors.New("it does not answer for the VIP")
	default:
		return fmt.Errorf("%w: the director has no address of the VIP's family", health.ErrInconclusive)
	}
}
