package simulation

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// sampleInterval is the time between two requests of the client, and between two observations of the roles.
	sampleInterval = 50 * time.Millisecond
	// resolveInterval is the time between two ARP requests of a Linux host.
	resolveInterval = time.Second
)

// history records a run. Its times count from start, as do those in the logs.
type history struct {
	start time.Time

	mu           sync.Mutex
	requests     []robustness.Request
	observations []robustness.Observation
	transitions  []robustness.Transition
}

func (h *history) now() time.Duration { return time.Since(h.start) }

func (h *history) addTransition(node string, to roles.Transition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.transitions = append(h.transitions, robustness.Transition{At: h.now(), Director: node, Active: to.Active, Reason: to.Reason})
}

func (h *history) addRequest(r robustness.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests = append(h.requests, r)
}

// addObservation omits one that repeats the last.
func (h *history) addObservation(o robustness.Observation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.observations); n > 0 {
		last := h.observations[n-1]
		if slices.Equal(last.Announcers, o.Announcers) && last.RouterEntry == o.RouterEntry {
			return
		}
	}
	h.observations = append(h.observations, o)
}

// since returns the requests and transitions from a time on, and all observations.
func (h *history) since(from time.Duration) robustness.History {
	h.mu.Lock()
	defer h.mu.Unlock()
	return robustness.History{
		Length:       h.now(),
		Observations: slices.Clone(h.observations),
		Requests:     slices.DeleteFunc(slices.Clone(h.requests), func(r robustness.Request) bool { return r.Start < from }),
		Transitions:  slices.DeleteFunc(slices.Clone(h.transitions), func(t robustness.Transition) bool { return t.At < from }),
	}
}

// observe runs the clients, and records the roles, until ctx ends.
func (p *Pool) observe(ctx context.Context) {
	c := client{pool: p}
	for wakeup.Sleep(ctx, sampleInterval) {
		o := robustness.Observation{At: p.history.now()}
		for _, n := range p.Announcers() {
			o.Announcers = append(o.Announcers, n.Name)
		}
		if target := p.Router.Neighbor(VIP); target != nil {
			o.RouterEntry = target.Name
		}
		p.history.addObservation(o)
		c.step(o.At)
		routed := robustness.Request{Service: robustness.BehindRouter, Flow: "the VIP", Start: o.At}
		routed.Server, routed.Err = p.send(p.Router)
		p.history.addRequest(routed)
	}
}

// client sends requests from the LAN, and resolves the VIP as Linux does.
type client struct {
	pool *Pool
	// resolvedAt is the time of the last ARP request.
	resolvedAt time.Duration
	// waiting holds the start of each request that waits for the neighbor entry.
	waiting []time.Duration
}

func (c *client) step(now time.Duration) {
	target := c.pool.Client.Neighbor(VIP)
	c.waiting = append(c.waiting, now)
	for len(c.waiting) > 0 && (target != nil || now-c.waiting[0] > robustness.FailStaticBound) {
		r := robustness.Request{Service: robustness.DR, Flow: "the VIP", Start: c.waiting[0], Took: now - c.waiting[0]}
		r.Server, r.Err = c.pool.send(c.pool.Client)
		c.pool.history.addRequest(r)
		c.waiting = c.waiting[1:]
	}
	age := now - c.resolvedAt
	if age >= robustness.NeighborLifetime || target == nil && age >= resolveInterval {
		c.resolvedAt = now
		c.pool.Client.Resolve(VIP)
	}
}

// send makes a request. It succeeds if its packets would travel through the director in a host's neighbor entry
// to any real server in that director's kernel, and back.
func (p *Pool) send(from *lan.Host) (server, failure string) {
	target := from.Neighbor(VIP)
	if target == nil {
		return "", "no host answers ARP"
	}
	if !p.LAN.Passes(from, target, lan.Other) {
		return "", target.Name + " is unreachable"
	}
	director := p.node(target.Name).kernel.Load()
	for _, s := range p.Servers {
		if director.forwardsTo(s.Addr) && p.LAN.Passes(target, s, lan.Other) && p.LAN.Passes(s, from, lan.Other) {
			return s.Name, ""
		}
	}
	return "", target.Name + " forwards to no server"
}
