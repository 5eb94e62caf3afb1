package neighbor

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// The times between two requests to a monitored host.
	fastInterval = 300 * time.Millisecond
	slowInterval = time.Second
	// idleTimeout is how long a host is monitored after the last query.
	idleTimeout = 10 * time.Second
)

// Pinger has the methods of ping.Sockets.
type Pinger interface {
	Send(to netip.Addr, index int) error
	Replies(func(netip.Addr))
	Close()
}

// livenessTable is the state of the monitored hosts.
type livenessTable struct {
	// hurry is notified when a host needs a shorter interval than the current one.
	hurry wakeup.Signal

	mu       sync.Mutex
	hosts    map[netip.Addr]*host
	interval time.Duration
}

// Presence returns the state of a host on the link. The first call makes MonitorLiveness probe the host, for
// as long as a call follows every few seconds. A failure shows within 1.2 s. The node's own addresses are Alive.
func (p *Prober) Presence(addr netip.Addr) Presence { return p.query(addr, fastInterval) }

// Watch is Presence at a lower rate, for a host that may be behind a router. A failure shows within 5 s.
func (p *Prober) Watch(addr netip.Addr) Presence { return p.query(addr, slowInterval) }

func (p *Prober) query(addr netip.Addr, interval time.Duration) Presence {
	addr, ok := ethernet.Normalize(addr)
	if !ok {
		return Absent
	}
	p.mu.Lock()
	own := slices.ContainsFunc(p.own, func(prefix netip.Prefix) bool { return prefix.Addr() == addr })
	p.mu.Unlock()
	if own {
		return Alive
	}
	t := &p.liveness
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[addr]
	if h == nil {
		h = &host{}
		t.hosts[addr] = h
	}
	h.expires = p.clock() + idleTimeout
	if interval == fastInterval {
		h.fastUntil = h.expires
	}
	if interval < t.interval {
		t.hurry.Notify()
	}
	return h.presence
}

// MonitorLiveness probes the queried hosts until ctx ends. It calls changed for each host whose presence has
// changed, and in the end for all. Requests are unicast, except to hosts that are new or silent. It opens its
// sockets in the network namespace of the calling thread. pinger may be nil.
func (p *Prober) MonitorLiveness(ctx context.Context, pinger Pinger, changed func(netip.Addr)) {
	var current *session
	round := func(late bool) time.Duration {
		hosts, interval := p.liveness.round(current, pinger, p.clock(), late)
		for _, addr := range hosts {
			changed(addr)
		}
		return interval
	}
	for late := false; ctx.Err() == nil; {
		current = p.refreshSession(current)
		wait := wakeup.NextTick(round(late))
		due := p.clock() + wait
		wakeup.Wait(ctx, p.liveness.hurry, wait)
		late = p.clock()-due > maxStall
	}
	current.close()
	current = nil
	round(false)
}

// refreshSession returns the previous session while the link is unchanged, and otherwise replaces
// it. It returns nil while the link is not ready.
func (p *Prober) refreshSession(before *session) *session {
	p.mu.Lock()
	same := before != nil && before.linkVersion == p.linkVersion
	own := p.own
	p.mu.Unlock()
	if same {
		before.own = own
		return before
	}
	before.close()
	return p.newSession()
}

// round reads the replies and sends the next requests. s is nil while the link is not ready. A late round
// counts against no host, because this process may have stalled.
func (t *livenessTable) round(s *session, pinger Pinger, now time.Duration, late bool) (changed []netip.Addr, next time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readReplies(s, pinger)
	t.interval = time.Minute
	for addr, h := range t.hosts {
		if now > h.expires {
			delete(t.hosts, addr)
			changed = append(changed, addr) // A caller that stalled must query it again.
			continue
		}
		interval := slowInterval
		if now <= h.fastUntil {
			interval = fastInterval
		}
		t.interval = min(t.interval, interval)
		if s == nil {
			h.forget()
		}
		due := now >= h.nextProbe
		presence := h.conclude()
		if failed := presence == Absent || presence == Unresponsive; presence != h.presence && (!failed || due && !late) {
			h.presence = presence
			changed = append(changed, addr)
		}
		if due && s != nil {
			onLink := interval == fastInterval || slices.ContainsFunc(s.own, func(own netip.Prefix) bool { return own.Contains(addr) })
			h.probe(s, pinger, addr, onLink, !late)
			h.nextProbe = now + interval - maxStall
		}
	}
	return changed, t.interval
}

func (t *livenessTable) readReplies(s *session, pinger Pinger) {
	if s != nil {
		// A read error looks like missing replies.
		_ = s.readReplies(func(addr netip.Addr, mac ethernet.MAC) {
			if h := t.hosts[addr]; h != nil {
				h.mac = mac
				h.any = series{answered: true}
			}
		})
	}
	switch {
	case pinger == nil:
	case s == nil:
		pinger.Close()
	default:
		pinger.Replies(func(addr netip.Addr) {
			if h := t.hosts[addr]; h != nil {
				h.any = series{answered: true}
				h.echo = h.any
			}
		})
	}
}
