// Package uplink connects a director to its node's network. Choose selects the primary
// interface and Place the secondary ones. A Watcher follows the state of each, and Faults evaluates
// it. Preparer keeps the node configured for VIPs. RouteCache caches the routes to real servers.
// Watcher and Preparer publish their results in state.View.
package uplink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// rewatchDelay is the pause before a failed or closed kernel watch is reopened.
const rewatchDelay = time.Second

// LinkKernel reads network interfaces.
type LinkKernel interface {
	// Link returns an interface by its name or an alternative name.
	Link(context.Context, string) (netdev.Link, error)
	// WatchLink sends the state of an interface immediately and after each change.
	WatchLink(context.Context, string) (<-chan netdev.Link, error)
	// Reach looks up the route to an address.
	Reach(context.Context, netip.Addr) (routetable.Reach, error)
	// SourceTo returns the source address for a destination, or the zero Addr.
	SourceTo(netip.Addr) netip.Addr
	Facts(context.Context) (kernel.Facts, error)
	// Networks lists the networks on which VIPs could be announced.
	Networks(context.Context) (netstate.Networks, error)
}

// Choose returns the primary interface: the one that the pool names, or else the one whose
// network contains the first of the pool's ranges that is on any, or else the one that leads to the
// first BGP peer. For ranges in unnumbered networks, see besideUnnumbered.
func Choose(ctx context.Context, k LinkKernel, pool state.Pool) (string, error) {
	name := pool.Interface
	if name == "" {
		var err error
		if name, err = byNetwork(pool); err != nil && pool.BGP != nil {
			name, err = toward(ctx, k, pool.BGP.FirstPeer)
		}
		if err != nil {
			name = besideUnnumbered(ctx, k, pool)
		}
		if err != nil && name == "" {
			return "", err
		}
	}
	// Sockets and /proc/sys do not accept alternative names (ip link property add ... altname).
	if link, err := k.Link(ctx, name); err == nil && link.Exists() {
		name = link.Name
	}
	return name, nil
}

// besideUnnumbered returns the primary interface of a pool with a range in an unnumbered network, or
// "". Gossip and forwarding to nodes need an address, so it is the VLAN's parent if that has one, and
// otherwise the interface of the default route.
func besideUnnumbered(ctx context.Context, k LinkKernel, pool state.Pool) string {
	networks, err := k.Networks(ctx)
	at := slices.IndexFunc(pool.Within, func(addr netip.Addr) bool { return networks.Of(addr).Unnumbered })
	if err != nil || at < 0 {
		return ""
	}
	link, err := k.Link(ctx, networks.Of(pool.Within[at]).Link)
	if err == nil && len(networks.On(link.Parent)) > 0 {
		return link.Parent
	}
	name, err := toward(ctx, k, netip.Addr{})
	if err != nil {
		return ""
	}
	return name
}

// toward returns the interface that leads to a peer, or to the default gateway for the zero Addr.
func toward(ctx context.Context, k LinkKernel, peer netip.Addr) (_ string, err error) {
	var reach routetable.Reach
	var facts kernel.Facts
	if peer.IsValid() {
		reach, err = k.Reach(ctx, peer)
	} else if facts, err = k.Facts(ctx); len(facts.DefaultRoutes) > 0 {
		reach = facts.DefaultRoutes[0]
	}
	if err == nil && reach.Local {
		// The peer is a routing daemon on this node.
		var networks netstate.Networks
		networks, err = k.Networks(ctx)
		reach.Link = networks.Of(peer).Link
	}
	if err == nil && reach.Link == "" {
		err = errors.New("no interface leads to the first BGP peer; set spec.interface.name")
	}
	return reach.Link, err
}

func byNetwork(pool state.Pool) (string, error) {
	links, err := net.Interfaces()
	if err != nil {
		return "", fmt.Errorf("listing interfaces: %w", err)
	}
	for _, addr := range pool.Within {
		for _, link := range links {
			if link.Name != netstate.DummyLink && onNetwork(link, addr) {
				return link.Name, nil
			}
		}
	}
	return "", fmt.Errorf("no interface has a network with an address that DirectorPool %s allows; set spec.interface.name", pool.Name)
}

func onNetwork(link net.Interface, addr netip.Addr) bool {
	addrs, err := link.Addrs()
	return err == nil && slices.ContainsFunc(addrs, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Bits() < addr.BitLen() && prefix.Contains(addr)
	})
}

// SetPlacement publishes a Placement and its interfaces, primary first. An interface that was listed
// before keeps its state.
func SetPlacement(env *state.Env, p *netstate.Placement) {
	names := append([]string{p.Primary}, p.Secondary.Links()...)
	env.Update(func(v *state.View) {
		links := make([]state.Link, len(names))
		for i, name := range names {
			links[i] = v.Link(name)
			links[i].Interface = name
		}
		v.Links, v.Placement = links, p
	})
}

// OutdateGuard marks the guard as outdated until the node has been prepared again.
func OutdateGuard(env *state.Env) { env.Update(func(v *state.View) { v.Host.Guarded = false }) }

// Watcher publishes the state of one announcement interface. All fields are required.
type Watcher struct {
	Env       *state.Env
	Kernel    LinkKernel
	Interface string
	// Apply passes a new state to the users of the interface before it is published. An error
	// means that VIPs cannot be announced on it.
	Apply func(netdev.Link) error
	// OnReset is called when the interface has lost its routes, addresses or sysctls.
	OnReset func()
	// OnRename is called when an interface that was chosen by its network has been renamed.
	OnRename func()
	// SiteChanged is called when plans that depend on the interface are out of date.
	SiteChanged func()
}

// Run watches the interface until ctx ends.
func (w Watcher) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if links, err := w.Kernel.WatchLink(ctx, w.Interface); err != nil {
			w.Env.Log.Error("Failed to watch the announcement interface", "interface", w.Interface, "error", err)
		} else {
			for link := range links {
				w.update(w.withStableOrder(ctx, link))
			}
		}
		wakeup.Sleep(ctx, rewatchDelay)
	}
}

func (w Watcher) update(link netdev.Link) {
	before := w.Env.View().Link(w.Interface)
	next := state.Link{Interface: w.Interface, Link: link, Observed: true, Err: w.Apply(link)}
	w.Env.Update(func(v *state.View) {
		v.Links = slices.Clone(v.Links)
		for i := range v.Links {
			if v.Links[i].Interface == w.Interface {
				v.Links[i] = next
			}
		}
	})
	if before.Running != link.Running || !slices.Equal(before.MAC, link.MAC) {
		w.Env.Log.Info("The announcement interface changed", "interface", w.Interface, "running", link.Running, "mac", link.MAC.String())
	}
	replaced := before.Observed && before.Index != link.Index
	if replaced {
		w.checkRename(before.Index)
	}
	// A recreated interface has lost its sysctls and addresses, and one that was down its routes.
	if replaced && link.Exists() || before.Observed && !replaced && link.Up && !before.Up {
		w.OnReset()
	}
	if before.Name != link.Name || !slices.Equal(before.Addresses, link.Addresses) {
		w.SiteChanged()
	}
	w.Env.Changed(netstate.Key{})
	w.Env.Reevaluate()
}

// checkRename follows only the same device. Another interface on the same network may have a
// different purpose.
func (w Watcher) checkRename(index int) {
	if link, err := net.InterfaceByIndex(index); err == nil && link.Name != w.Interface && w.Env.View().Pool.Interface == "" {
		w.Env.Log.Info("The announcement interface was renamed", "interface", w.Interface, "name", link.Name)
		w.OnRename()
	}
}
