package selfcheck

import (
	"context"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// maxCountedServices bounds the counters in the guard.
const maxCountedServices = 256

// searchBackoff multiplies the duration of a search to get the time until the next. kube-proxy can
// have tens of thousands of chains.
const searchBackoff = 100

type counter struct {
	last   vipprobe.Counts
	status vipprobe.Status
}

// count compares the packets that arrive for each service with those that reach IPVS. This is the
// only evidence for UDP, and for a director without peers.
func (c *Checker) count(ctx context.Context) {
	// The counters are part of the guard.
	if view := c.env.View(); !view.Pool.Guard || !view.Host.Guarded {
		return
	}
	services := c.keepSuspects(ctx, c.servicesToCount())
	// An empty list is sent once, to delete the counters.
	if len(services) == 0 && c.counters != nil && len(c.counters) == 0 {
		return
	}
	counts, err := c.cfg.Firewall.Counts(ctx, services)
	if err != nil {
		c.warn(ctx, "Failed to count the packets that pass the node's firewall", "error", err)
		return
	}
	next := map[netstate.ServiceKey]counter{}
	for service, count := range counts {
		before, ok := c.counters[service]
		if ok {
			before.status = before.status.Next(count.Observation(before.last), time.Now())
		}
		next[service] = counter{count, before.status}
	}
	c.counters = next
}

// keepSuspects returns the services that a chain appears to drop. Counting slows down every packet,
// and drops that no chain explains would not be reported anyway.
func (c *Checker) keepSuspects(ctx context.Context, services []netstate.ServiceKey) []netstate.ServiceKey {
	if start := time.Now(); !start.Before(c.suspectsUntil) {
		var err error
		if c.suspects, err = c.firstChains(ctx, services); err != nil {
			c.warn(ctx, "Failed to read the node's firewall", "error", err)
		}
		c.suspectsUntil = start.Add(min(c.searches.Pause(searchBackoff, time.Since(start)), searchInterval))
	}
	return slices.DeleteFunc(services, func(service netstate.ServiceKey) bool { return c.suspects[service] == nil })
}

// servicesToCount returns the usable services that are counted already, then others up to the limit.
func (c *Checker) servicesToCount() []netstate.ServiceKey {
	vips := c.cfg.Sample(maxCountedServices)
	for service := range c.counters {
		if !slices.Contains(vips, service.Key.Addr) {
			vips = append(vips, service.Key.Addr)
		}
	}
	var counted, others []netstate.ServiceKey
	for _, vip := range vips {
		for _, service := range c.usableServices(vip) {
			if _, ok := c.counters[service]; ok {
				counted = append(counted, service)
			} else {
				others = append(others, service)
			}
		}
	}
	all := slices.Concat(counted, others)
	return all[:min(len(all), maxCountedServices)]
}

func (c *Checker) countersShowDrops() bool {
	for _, counter := range c.counters {
		if counter.status.Current == vipprobe.Dropping {
			return true
		}
	}
	return false
}
