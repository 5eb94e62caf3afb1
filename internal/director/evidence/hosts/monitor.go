package hosts

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// The times between two requests to a monitored host.
const (
	fastInterval = 300 * time.Millisecond
	slowInterval = time.Second
)

// hostsPerRead is how many hosts a round handles between two reads. The smallest usual buffer holds their replies.
const hostsPerRead = 64

// Link has the methods of neighbor.Poller.
type Link interface {
	Refresh() (index int, own []netip.Prefix)
	Request(netip.Addr, ethernet.MAC) error
	Replies(func(netip.Addr, ethernet.MAC)) (overflowed bool)
	Close()
}

// Pinger has the methods of ping.Sockets.
type Pinger interface {
	Send(to netip.Addr, index int) error
	Replies(func(netip.Addr)) (overflowed bool)
	Close()
}

// monitored is the part of a record that ARP and echo requests fill.
type monitored struct {
	// by is nil unless the host is monitored. That lasts until expires, and at fastInterval until fastUntil.
	by                            *monitor
	expires, fastUntil, nextProbe time.Time
	// own means that the host is this node.
	own, routed bool
	// port is that of Watch.
	port uint16
	// mac is the source of the last ARP or NDP reply, or zero.
	mac ethernet.MAC
	// The series count a request as unanswered while its reply is under way. result does not.
	arp, echo series
	// overflows are those since the last probe.
	overflows overflows
	noRoute   bool
	result    linkResult
}

// overflows has the sockets that have dropped replies.
type overflows struct{ arp, echo bool }

func (o overflows) or(other overflows) overflows {
	return overflows{arp: o.arp || other.arp, echo: o.echo || other.echo}
}

// excuseDropped does not count the last requests if their replies may have been dropped on this node.
func (h *monitored) excuseDropped() {
	if h.overflows.echo {
		h.echo.excuse(h.result.echo)
	}
	replacedARP := h.overflows.echo && h.result.echo == Answers
	if h.overflows.arp || replacedARP {
		h.arp.excuse(h.result.arp)
	}
	h.overflows = overflows{}
}

type linkResult struct {
	arp, echo Signal
	noRoute   bool
}

// monitor probes the hosts of one link. The Table's mutex guards it.
type monitor struct {
	table *Table
	link  Link
	// pinger may be nil.
	pinger Pinger
	// hurry is notified when a host needs a shorter interval than the current one.
	hurry    wakeup.Signal
	interval time.Duration
	// index is 0 while the link is not ready.
	index int
	own   []netip.Prefix
	// overflows are those since the start of the last round.
	overflows overflows
}

// demand has the monitor of a host's link probe it. The caller holds mu.
func (t *Table) demand(addr netip.Addr, r *record, interval time.Duration, now time.Time) {
	if t.linkTo == nil {
		return
	}
	m := t.monitors[t.linkTo(addr)]
	if r.link.by != m {
		r.link = monitored{by: m}
	}
	r.link.expires = now.Add(idleTimeout)
	if interval == fastInterval {
		r.link.fastUntil = r.link.expires
	}
	if m != nil && interval < m.interval {
		m.hurry.Notify()
	}
}

// Monitor probes the hosts on an interface until ctx ends. It calls changed for each host whose results have
// changed, and in the end for all. It opens its sockets in the network namespace of the calling thread.
func (t *Table) Monitor(ctx context.Context, name string, link Link, changed func(netip.Addr)) {
	m := &monitor{table: t, link: link, hurry: wakeup.NewSignal()}
	defer link.Close()
	if t.probes.NewPinger != nil {
		m.pinger = t.probes.NewPinger()
		defer m.pinger.Close()
	}
	t.mu.Lock()
	t.monitors[name] = m
	t.mu.Unlock()
	round := func(late bool) {
		for _, addr := range m.round(late) {
			changed(addr)
		}
	}
	for late := false; ctx.Err() == nil; {
		m.index, m.own = link.Refresh()
		round(late)
		late = m.await(ctx, time.Now().Add(wakeup.NextTick(m.interval)))
	}
	m.index = 0
	round(false)
}

// await waits for the next round, and reports whether this process has stalled.
func (m *monitor) await(ctx context.Context, due time.Time) (late bool) {
	wakeup.Wait(ctx, m.hurry, max(time.Until(due), time.Nanosecond))
	return time.Since(due) > liveness.MaxPause
}

// round reads the replies and sends the next requests. A late round counts against no host, because this process
// may have stalled.
func (m *monitor) round(late bool) (changed []netip.Addr) {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	now := time.Now()
	m.readReplies()
	overflowed, handled := m.overflows, 0
	m.overflows = overflows{}
	m.interval = time.Minute
	for addr, r := range m.table.records {
		before := r.link.result
		switch {
		case now.Sub(r.usedAt) > recordTTL:
			delete(m.table.records, addr)
		case r.link.by != m:
		case now.After(r.link.expires):
			r.link = monitored{} // A caller that stalled must query it again.
		default:
			r.link.overflows = r.link.overflows.or(overflowed)
			m.advance(addr, r, now, late)
			handled++
			// The replies of a thousand hosts can overflow the socket, and healthy hosts would then look dead. Reading
			// during the round keeps the queue short.
			if handled%hostsPerRead == 0 {
				m.readReplies()
			}
		}
		if r.link.result != before {
			changed = append(changed, addr)
		}
	}
	return changed
}

func (m *monitor) advance(addr netip.Addr, r *record, now time.Time, late bool) {
	h := &r.link
	interval := fastInterval
	if now.After(h.fastUntil) {
		interval = slowInterval
	}
	m.interval = min(m.interval, interval)
	h.own = slices.ContainsFunc(m.own, func(own netip.Prefix) bool { return own.Addr() == addr })
	h.routed = interval == slowInterval && !slices.ContainsFunc(m.own, func(own netip.Prefix) bool { return own.Contains(addr) })
	switch due := !now.Before(h.nextProbe); {
	case h.own:
		h.result = linkResult{arp: Answers, echo: Answers}
	case m.index == 0:
		// Missing replies mean nothing while no request can be sent.
		h.mac = ethernet.MAC{}
		h.arp = series{}
		h.echo.unanswered = 0
		h.result = linkResult{}
		r.tcpAt = time.Time{}
	case due:
		h.excuseDropped()
		m.conclude(r, !late)
		m.probe(addr, h, !late)
		h.nextProbe = now.Add(interval - liveness.MaxPause)
	default:
		m.conclude(r, false)
	}
}

// conclude updates a host's result. It reports a failure only if all replies have had time to arrive.
func (m *monitor) conclude(r *record, mayFail bool) {
	h := &r.link
	next := linkResult{arp: h.arp.signal(), echo: h.echo.signal(), noRoute: h.noRoute}
	if next.arp == Untested && next.echo == Answers {
		next.echo = Untested // The last reply predates a failure of the link.
	}
	if h.routed {
		next.arp = Untested
	}
	if !mayFail && reachOf(Evidence{ARP: next.arp, Echo: next.echo}).failed() {
		return
	}
	if next.echo == Stopped && h.result.echo != Stopped {
		r.tcp = series{}
		m.table.echoStopped.Notify()
	}
	h.result = next
}

// probe sends the next requests. An echo request replaces ARP while it is answered, because switches limit the
// rate of ARP. counts is false if a missing reply must not count against the host.
func (m *monitor) probe(addr netip.Addr, h *monitored, counts bool) {
	echoed := h.echo.answered && h.echo.unanswered == 0
	pinged := m.pinger != nil && m.ping(addr, h, counts)
	if h.routed {
		return
	}
	mac := h.mac
	if h.arp.unanswered >= maxUnanswered-1 {
		mac = ethernet.MAC{} // Broadcast, in case the host was replaced.
	}
	sent := pinged && echoed
	if !sent {
		sent = m.link.Request(addr, mac) == nil
	}
	if sent && counts {
		h.arp.add(false)
	}
}

// noRouteErrors are those of a missing, unreachable, prohibit or blackhole route.
var noRouteErrors = []error{syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.EACCES, syscall.EINVAL}

func (m *monitor) ping(addr netip.Addr, h *monitored, counts bool) (sent bool) {
	index := m.index
	if h.routed {
		index = 0
	}
	err := m.pinger.Send(addr, index)
	// A director without a route cannot forward to the host either. That must count as a failure, or the director would
	// never hand over to a peer that has the route.
	h.noRoute = h.routed && slices.ContainsFunc(noRouteErrors, func(noRoute error) bool { return errors.Is(err, noRoute) })
	if counts {
		h.echo.add(false)
	}
	return err == nil
}

func (m *monitor) readReplies() {
	var overflowed overflows
	overflowed.arp = m.link.Replies(func(addr netip.Addr, mac ethernet.MAC) {
		if r := m.table.records[addr]; r != nil && r.link.by == m {
			r.link.mac = mac
			r.link.arp.add(true)
		}
	})
	switch {
	case m.pinger == nil:
	case m.index == 0:
		m.pinger.Close()
	default:
		overflowed.echo = m.pinger.Replies(func(addr netip.Addr) {
			if r := m.table.records[addr]; r != nil && r.link.by == m {
				r.link.arp.add(true)
				r.link.echo.add(true)
			}
		})
	}
	m.overflows = m.overflows.or(overflowed)
}
