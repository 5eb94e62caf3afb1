// Package reversepath finds the IPv6 traffic that a reverse path filter in the node's firewall drops after IPVS.
//
// Directors usually have the same firewall, and a move would disturb their IPv4 VIPs too. The result therefore changes
// only the status. Start with Checker.Run; flows.go lists the traffic that such a filter can drop.
package reversepath

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// firstSearch is the time until the first search.
	firstSearch = 2 * time.Second
	// kube-proxy can have tens of thousands of chains. The pause after a search is therefore searchBackoff times
	// its duration, within these bounds.
	minPause, maxPause = 5 * time.Second, 30 * time.Second
	searchBackoff      = 100
)

// Filtered is the traffic of one VIP that a reverse path filter drops. It must not be modified.
type Filtered struct {
	// Services has the worst case of each affected service, by unmarked key.
	Services map[netstate.ServiceKey]telemetry.Filter
	// Egress is the zero Filter unless the replies for the node's own pods are dropped.
	Egress telemetry.Filter
}

// Firewall reads the node's firewall.
type Firewall interface {
	// Drops lists the chains that drop each packet.
	Drops(context.Context, []firewall.Packet) ([][]firewall.Chain, error)
}

// Store is the part of programmer.Store that a Checker uses.
type Store interface {
	Keys() []netstate.Key
	Plan(netstate.Key) (plan.Desired, bool)
}

// Checker searches the firewall periodically. It is safe for concurrent use.
type Checker struct {
	env      *state.Env
	firewall Firewall
	plans    Store

	// filtered is replaced, never modified.
	filtered atomic.Pointer[map[netip.Addr]Filtered]
}

// New returns a Checker.
func New(env *state.Env, rules Firewall, plans Store) *Checker {
	c := &Checker{env: env, firewall: rules, plans: plans}
	c.filtered.Store(new(map[netip.Addr]Filtered))
	return c
}

// Run checks until ctx ends. Without an IPv6 VIP, it does not read the firewall.
func (c *Checker) Run(ctx context.Context) {
	var pacer wakeup.Pacer
	for pause := firstSearch; wakeup.SleepUntilTick(ctx, pause); {
		start := time.Now()
		if err := c.check(ctx); err != nil && ctx.Err() == nil {
			c.env.RetryLog.Warn("Failed to search the firewall for a reverse path filter", "error", err)
		}
		pause = min(max(pacer.Pause(searchBackoff, time.Since(start)).Truncate(time.Second), minPause), maxPause)
	}
}

// Of returns the result for a VIP.
func (c *Checker) Of(vip netip.Addr) Filtered { return (*c.filtered.Load())[vip] }

// OfService returns the result for a service, or the zero Filter.
func (c *Checker) OfService(service netstate.ServiceKey) telemetry.Filter {
	return c.Of(service.Key.Addr).Services[service.Unmarked()]
}

// Worst returns the first case that affects the node's own pods, or else any. It is the zero Filter if there is none.
func (c *Checker) Worst() (worst telemetry.Filter) {
	for _, filtered := range *c.filtered.Load() {
		for _, filter := range append(slices.Collect(maps.Values(filtered.Services)), filtered.Egress) {
			if filter.Precedes(worst) {
				worst = filter
			}
		}
	}
	return worst
}

// check keeps the previous results if it fails.
func (c *Checker) check(ctx context.Context) error {
	view := c.env.View()
	var flows []flow
	for _, key := range c.plans.Keys() {
		if desired, planned := c.plans.Plan(key); planned && key.Addr.Is6() {
			flows = append(flows, asymmetricFlows(&desired, view.Placement, view.Host.Facts.Addresses)...)
		}
	}
	if len(flows) == 0 {
		c.publish(nil)
		return nil
	}
	packets := make([]firewall.Packet, len(flows))
	for i := range flows {
		packets[i] = flows[i].packet
	}
	chains, err := c.firewall.Drops(ctx, packets)
	if err != nil {
		return err
	}
	filtered := map[netip.Addr]Filtered{}
	for i, f := range flows {
		if len(chains[i]) > 0 && chains[i][0].ReversePath {
			filtered[f.packet.VIP] = filtered[f.packet.VIP].with(f, c.describe(f, chains[i][0]))
		}
	}
	c.publish(filtered)
	return nil
}

func (c *Checker) describe(f flow, chain firewall.Chain) telemetry.Filter {
	return telemetry.Filter{
		Message:          fmt.Sprintf("%s on node %s %s %s; %s", chain, c.env.Node, chain.Verb(), f.kind, chain.Advice(f.packet)),
		Command:          chain.Command(f.packet),
		OnlyLocalClients: f.kind == localClients,
		Uncertain:        chain.Uncertain,
	}
}

func (f Filtered) with(dropped flow, filter telemetry.Filter) Filtered {
	if f.Services == nil {
		f.Services = map[netstate.ServiceKey]telemetry.Filter{}
	}
	switch {
	case dropped.kind == egressReplies:
		f.Egress = filter
	case filter.Precedes(f.Services[dropped.service]):
		f.Services[dropped.service] = filter
	}
	return f
}

func (c *Checker) publish(next map[netip.Addr]Filtered) {
	worst := c.Worst()
	before := *c.filtered.Swap(&next)
	for _, vips := range []map[netip.Addr]Filtered{before, next} {
		for vip := range vips {
			if before[vip].Egress != next[vip].Egress || !maps.Equal(before[vip].Services, next[vip].Services) {
				c.env.Changed(netstate.Key{Addr: vip})
			}
		}
	}
	if now := c.Worst(); now != worst {
		c.env.Changed(netstate.Key{})
		if now.Message != "" {
			c.env.Log.Warn("A reverse path filter drops IPv6 traffic", "problem", now.Message)
		}
	}
}
