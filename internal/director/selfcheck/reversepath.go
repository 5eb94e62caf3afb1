package selfcheck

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
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Filtered is the traffic of one VIP that a reverse path filter drops. It must not be modified.
type Filtered struct {
	// Services has the worst case of each affected service, by unmarked key.
	Services map[netstate.ServiceKey]telemetry.Filter
	// Egress is the zero Filter unless the replies for the node's own pods are dropped.
	Egress telemetry.Filter
}

// ReversePath finds the IPv6 traffic that a reverse path filter in the node's firewall drops. Its results do not
// affect the election: directors usually have the same firewall, and a move would disturb their IPv4 VIPs too.
type ReversePath struct {
	env      *state.Env
	firewall Firewall
	plans    Store

	// filtered is replaced, never modified.
	filtered atomic.Pointer[map[netip.Addr]Filtered]
}

func newReversePath(env *state.Env, rules Firewall, plans Store) *ReversePath {
	r := &ReversePath{env: env, firewall: rules, plans: plans}
	r.filtered.Store(new(map[netip.Addr]Filtered))
	return r
}

// run checks until ctx ends. Without an IPv6 VIP, it does not read the firewall.
func (r *ReversePath) run(ctx context.Context) {
	for pause := retryInterval; wakeup.SleepUntilTick(ctx, pause); {
		start := time.Now()
		if err := r.check(ctx); err != nil && ctx.Err() == nil {
			r.env.RetryLog.Warn("Failed to search the firewall for a reverse path filter", "error", err)
		}
		pause = min(max((searchBackoff*time.Since(start)).Truncate(time.Second), CountInterval), searchInterval)
	}
}

// Of returns the result for a VIP.
func (r *ReversePath) Of(vip netip.Addr) Filtered { return (*r.filtered.Load())[vip] }

// OfService returns the result for a service, or the zero Filter.
func (r *ReversePath) OfService(service netstate.ServiceKey) telemetry.Filter {
	return r.Of(service.Key.Addr).Services[service.Unmarked()]
}

// Worst returns the first case that affects the node's own pods, or else any. It is the zero Filter if there is none.
func (r *ReversePath) Worst() (worst telemetry.Filter) {
	for _, filtered := range *r.filtered.Load() {
		for _, filter := range append(slices.Collect(maps.Values(filtered.Services)), filtered.Egress) {
			if filter.Precedes(worst) {
				worst = filter
			}
		}
	}
	return worst
}

// check keeps the previous results if it fails.
func (r *ReversePath) check(ctx context.Context) error {
	view := r.env.View()
	var flows []flow
	for _, key := range r.plans.Keys() {
		if desired, planned := r.plans.Plan(key); planned && key.Addr.Is6() {
			flows = append(flows, asymmetricFlows(&desired, view.Placement, view.Host.Facts.Addresses)...)
		}
	}
	if len(flows) == 0 {
		r.publish(nil)
		return nil
	}
	packets := make([]firewall.Packet, len(flows))
	for i := range flows {
		packets[i] = flows[i].packet
	}
	chains, err := r.firewall.Drops(ctx, packets)
	if err != nil {
		return err
	}
	filtered := map[netip.Addr]Filtered{}
	for i, f := range flows {
		if len(chains[i]) > 0 && chains[i][0].ReversePath {
			filtered[f.packet.VIP] = filtered[f.packet.VIP].with(f, r.describe(f, chains[i][0]))
		}
	}
	r.publish(filtered)
	return nil
}

func (r *ReversePath) describe(f flow, chain firewall.Chain) telemetry.Filter {
	return telemetry.Filter{
		Message:          fmt.Sprintf("%s on node %s %s %s; %s", chain, r.env.Node, chain.Verb(), f.kind, chain.Advice(f.packet)),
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

func (r *ReversePath) publish(next map[netip.Addr]Filtered) {
	worst := r.Worst()
	before := *r.filtered.Swap(&next)
	for _, vips := range []map[netip.Addr]Filtered{before, next} {
		for vip := range vips {
			if before[vip].Egress != next[vip].Egress || !maps.Equal(before[vip].Services, next[vip].Services) {
				r.env.Changed(netstate.Key{Addr: vip})
			}
		}
	}
	if now := r.Worst(); now != worst {
		r.env.Changed(netstate.Key{})
		if now.Message != "" {
			r.env.Log.Warn("A reverse path filter drops IPv6 traffic", "problem", now.Message)
		}
	}
}
