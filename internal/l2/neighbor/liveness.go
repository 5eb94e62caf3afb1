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
	// livenessInterval is the time between two requests to a monitored host.
	livenessInterval = 300 * time.Millisecond
	// maxUnanswered is the number of consecutive unanswered requests after which a host counts as
	// dead.
	maxUnanswered = 3
	// idleTimeout is how long a host is monitored after the last call of Present.
	idleTimeout = 10 * time.Second
)

// livenessTable is the state of the monitored hosts.
type livenessTable struct {
	// added is notified for each new host.
	added wakeup.Signal

	mu    sync.Mutex
	hosts map[netip.Addr]*host
}

type host struct {
	// mac is the source of the last reply, or zero.
	mac ethernet.MAC
	// unanswered counts the requests since the last reply.
	unanswered int
	dead       bool
	// lastQueried is the time of the last call of Present.
	lastQueried time.Duration
}

// Present reports whether a host answers ARP or NDP for its address. The first call makes
// MonitorLiveness probe the host, for as long as calls continue. known is false until the host has
// replied or has been unresponsive for about a second. The node's own addresses are always alive.
func (p *Prober) Present(addr netip.Addr) (alive, known bool) {
	addr, ok := ethernet.Normalize(addr)
	if !ok {
		return false, true
	}
	p.mu.Lock()
	own := slices.ContainsFunc(p.own, func(prefix netip.Prefix) bool { return prefix.Addr() == addr })
	p.mu.Unlock()
	if own {
		return true, true
	}
	return p.liveness.query(addr, p.clock())
}

// MonitorLiveness probes the hosts passed to Present until ctx ends. Requests are unicast, except
// to hosts that are new or unresponsive. It opens its sockets in the network namespace of the
// calling thread.
func (p *Prober) MonitorLiveness(ctx context.Context) {
	ticker := time.NewTicker(livenessInterval)
	defer ticker.Stop()
	var current *session
	defer func() { current.close() }()
	for due := p.clock() + livenessInterval; ; due += livenessInterval {
		next, added := ticker.C, wakeup.Signal(nil)
		if p.liveness.isEmpty() {
			next, added = nil, p.liveness.added
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		case <-added:
			ticker.Reset(livenessInterval)
			due = p.clock()
		}
		now := p.clock()
		late := now-due > maxStall
		due = now
		current = p.refreshSession(current)
		if current == nil {
			p.liveness.reset()
			continue
		}
		// A read error looks like missing replies.
		_ = current.readReplies(p.liveness.recordReply)
		p.liveness.probe(current, now, late)
	}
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

func (t *livenessTable) query(addr netip.Addr, now time.Duration) (alive, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[addr]
	if h == nil {
		h = &host{}
		t.hosts[addr] = h
		t.added.Notify()
	}
	h.lastQueried = now
	return !h.dead, h.dead || !h.mac.IsZero()
}

func (t *livenessTable) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.hosts) == 0
}

// reset makes all hosts unknown. Missing replies mean nothing while no request can be sent.
func (t *livenessTable) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.hosts {
		h.mac = ethernet.MAC{}
		h.unanswered = 0
		h.dead = false
	}
}

func (t *livenessTable) recordReply(target netip.Addr, sender ethernet.MAC) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.hosts[target]; h != nil {
		h.mac = sender
		h.unanswered = 0
		h.dead = false
	}
}

// probe marks unresponsive hosts as dead and sends the next request to each host. A late round
// counts against no host, because this process may have stalled.
func (t *livenessTable) probe(s *session, now time.Duration, late bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for addr, h := range t.hosts {
		if now-h.lastQueried > idleTimeout {
			delete(t.hosts, addr)
			continue
		}
		h.dead = h.dead || !late && h.unanswered >= maxUnanswered
		mac := h.mac
		if h.unanswered >= maxUnanswered-1 {
			mac = ethernet.MAC{} // Broadcast, in case the host was replaced.
		}
		if s.request(addr, mac) == nil && !late {
			h.unanswered++
		}
	}
}
