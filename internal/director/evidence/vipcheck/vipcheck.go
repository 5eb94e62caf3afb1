// Package vipcheck implements the health check health.VIP and the other probes that need the announcement
// interface. Start with Checks.Check.
package vipcheck

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// probeTimeout lets Probe send two SYNs, so that one lost packet ejects no server.
	probeTimeout = 750 * time.Millisecond
	// maxLateness is how long after that timeout a probe may end, unless this process was paused.
	maxLateness = 250 * time.Millisecond
)

var (
	errNoLink = fmt.Errorf("%w: the announcement interface is not ready", health.ErrInconclusive)
	errNoHost = errors.New("the host does not answer")
	errSilent = errors.New("it does not answer for the VIP: it lacks the VIP on lo, or a firewall drops the packets")
)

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
	host, err := c.find(ctx, target.Server.Addr())
	if err != nil {
		return health.Feedback{}, err
	}
	return health.Feedback{}, host.connect(ctx, netip.AddrPortFrom(target.Addr, target.Port))
}

// Probe implements passive.Config.ProbeVIP. It is like Check, but a host that does not answer ARP or NDP yields
// an inconclusive error, because it may be on another link. The probe of its own address detects a dead host.
func (c *Checks) Probe(path netstate.Path) error {
	host, err := c.find(context.Background(), path.Via)
	if errors.Is(err, errNoHost) {
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	}
	if err != nil {
		return err
	}
	// A real server that is also a director must answer itself, as it does for clients.
	host.to.Forwarded = true
	deadline := time.Now().Add(probeTimeout)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	switch err := host.connect(ctx, path.To); {
	case !errors.Is(err, context.DeadlineExceeded):
		return err
	case time.Since(deadline) > maxLateness:
		return fmt.Errorf("%w: timed out while this process was paused", health.ErrInconclusive)
	default:
		return errSilent
	}
}

// foundHost is a real server whose MAC address is known.
type foundHost struct {
	link   *Link
	origin vipprobe.Prober
	to     vipprobe.Director
}

// find resolves the MAC address of a real server.
func (c *Checks) find(ctx context.Context, server netip.Addr) (foundHost, error) {
	link := c.linkTo(server)
	if link == nil {
		return foundHost{}, errNoLink
	}
	origin, ready := link.Origin()
	if !ready {
		return foundHost{}, errNoLink
	}
	switch found, err := link.Network.Probe(ctx, []netip.Addr{server}); {
	case ctx.Err() != nil:
		return foundHost{}, ctx.Err()
	case err != nil:
		return foundHost{}, fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case len(found.Answers[server]) == 0:
		return foundHost{}, errNoHost
	default:
		return foundHost{link, origin, vipprobe.Director{Node: server.String(), MAC: found.Answers[server][0][:], IsServer: true}}, nil
	}
}

func (h foundHost) connect(ctx context.Context, vip netip.AddrPort) error {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip.Addr()}, Protocol: netstate.TCP, Port: vip.Port()}
	switch results, err := h.link.Connect(ctx, h.origin, h.to, []netstate.ServiceKey{service}); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil || len(results) != 1:
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case results[0].State == vipprobe.Reached:
		return nil
	case results[0].State == vipprobe.Refused, results[0].State == vipprobe.RoutedBack:
		return errors.New("it refuses connections to the VIP: it lacks the VIP on lo, or no program listens there")
	case results[0].State == vipprobe.Dropped:
		return errSilent
	default:
		return fmt.Errorf("%w: the director has no address of the VIP's family", health.ErrInconclusive)
	}
}
