//go:build rig

package lifecycle

import (
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

const (
	// syncBound is the age from which a connection survives its director, by docs/concepts/failover.md.
	syncBound = 3 * time.Second
	// syncTime lets new connections reach the standbys.
	syncTime = syncBound + time.Second

	// Idle connections and persistent clients stay open through up to maxLifetime events.
	maxLifetime, busyLifetime = 3, 2
	// persistentClients is the number of Far's further addresses in each family. It covers all that can be in use at once.
	persistentClients = 32
)

// connections are those that stay open through events.
type connections struct {
	capture *capture
	open    []*held
	endings lifecycle.Endings
	// sources counts the persistent clients of each target.
	sources map[target]int
	// directorBootedAt is the time of the last boot of a director.
	directorBootedAt time.Duration
	// rehashedAt is when the servers of each service that all directors forward last changed.
	rehashedAt map[string]time.Duration
	// mustEnd is set during an event that must end some.
	mustEnd bool
	// confirmed counts those that had to survive or to end, and did.
	confirmed int
}

func newConnections(now func() time.Duration) *connections {
	return &connections{capture: &capture{now: now, byPort: map[int][]arrival{}}, sources: map[target]int{}, rehashedAt: map[string]time.Duration{}}
}

func persistentSource(family, n int) string {
	return fmt.Sprint([]string{"192.168.12.", "fd00:12::"}[family], 100+n%persistentClients)
}

func (s *site) addPersistentClients() {
	var commands []string
	for n := range persistentClients {
		// Without a preferred lifetime, an IPv6 address does not become the source of other connections.
		commands = append(commands, "address add "+persistentSource(0, n)+"/24 dev eth0", "address add "+persistentSource(1, n)+"/64 dev eth0 preferred_lft 0")
	}
	s.ip(network.Far, commands...)
}

func targetsAt(service string, vips []string, port uint16, persistent bool) (all []target) {
	for _, vip := range vips {
		all = append(all, target{service, netip.AddrPortFrom(netip.MustParseAddr(vip), port), persistent})
	}
	return all
}

func (s *site) podTargets() (all []target) {
	for _, v := range s.services {
		all = append(all, targetsAt(v.name, v.vips, 80, v.persistent)...)
	}
	return all
}

// hold opens a connection for a number of events.
func (c *connections) hold(kind lifecycle.Kind, client string, to target, lifetime int) error {
	h := &held{capture: c.capture, target: to, eventsLeft: lifetime}
	if to.persistent {
		family := 0
		if to.address.Addr().Is6() {
			family = 1
		}
		h.source = net.ParseIP(persistentSource(family, c.sources[to]))
		c.sources[to]++
	}
	if err := h.open(kind, client); err != nil {
		return fmt.Errorf("opening a %s from %s to %s: %w", kind, client, to.address, err)
	}
	c.open = append(c.open, h)
	return nil
}

// openConnections returns when the standbys must know the new connections.
func (s *site) openConnections() {
	s.openConnectionsTo(slices.Concat(s.podTargets(), s.externalTargets()))
	for _, to := range slices.DeleteFunc(s.podTargets(), func(to target) bool { return to.persistent }) {
		for _, m := range s.machines {
			s.hold(lifecycle.Idle, m.Name, to, 1)
			s.hold(lifecycle.Idle, m.client.name, to, 1)
		}
	}
	s.wait(syncTime)
}

// openConnectionsTo opens those of the outside client.
func (s *site) openConnectionsTo(targets []target) {
	// Round robin gives each of two servers one connection of a pair.
	holdPair := func(kind lifecycle.Kind, to target, lifetime int) {
		s.hold(kind, network.Far, to, lifetime)
		s.hold(kind, network.Far, to, lifetime)
	}
	for _, to := range targets {
		kind := lifecycle.Persistent
		if !to.persistent {
			kind = lifecycle.Idle
			holdPair(lifecycle.Busy, to, busyLifetime)
		}
		for lifetime := range maxLifetime {
			holdPair(kind, to, 1+lifetime)
		}
	}
}

func (s *site) hold(kind lifecycle.Kind, client string, to target, lifetime int) {
	if err := s.connections.hold(kind, client, to, lifetime); err != nil {
		s.t.Errorf("between two events: %v", err)
	}
}

// mayEnd exempts the connections that are open from or to a host.
func (s *site) mayEnd(host string) {
	s.ended[host] = true
	s.expectEnding(lifecycle.Ending{Client: host, From: s.traffic.now()})
	s.expectEnding(lifecycle.Ending{Server: host, From: s.traffic.now()})
}

// mayEndAll exempts all connections that are open.
func (s *site) mayEndAll() { s.expectEnding(lifecycle.Ending{From: s.traffic.now()}) }

// mayRehash precedes a change of the servers of a service that all directors forward. A director that has booted
// lacks its older idle connections, and finds their server only by a hash that now changes.
func (s *site) mayRehash(service string) {
	s.connections.rehashedAt[service] = s.traffic.now()
	if bootedAt := s.connections.directorBootedAt; bootedAt != 0 {
		s.expectEnding(lifecycle.Ending{Service: service, IdleSince: bootedAt, From: s.traffic.now()})
	}
}

// directorBoots is mayRehash for the opposite order, in which the hash has changed since an idle connection was opened.
func (s *site) directorBoots() {
	s.connections.directorBootedAt = s.traffic.now()
	for service, changedAt := range s.connections.rehashedAt {
		s.expectEnding(lifecycle.Ending{Service: service, IdleSince: changedAt, From: s.traffic.now()})
	}
}

// expectEnding records an ending. Its result sets Until to the time of its call.
func (s *site) expectEnding(e lifecycle.Ending) (serverReturns func()) {
	c := s.connections
	i := len(c.endings)
	c.endings = append(c.endings, e)
	return func() { c.endings[i].Until = s.traffic.now() }
}

// inRandomOrder runs a function for all connections at once. In their original order, round robin could give
// persistent clients their servers again without any template.
func (s *site) inRandomOrder(all []*held, do func(int, *held)) {
	s.random.Shuffle(len(all), reflect.Swapper(all))
	var running sync.WaitGroup
	for i, h := range all {
		running.Go(func() { do(i, h) })
	}
	running.Wait()
}

// tryIdle uses the idle connections and persistent clients of some servers that have a number of events left.
func (s *site) tryIdle(servers []string, eventsLeft int) {
	selected := slices.DeleteFunc(slices.Clone(s.connections.open), func(h *held) bool {
		c := h.snapshot()
		return c.Kind == lifecycle.Busy || h.eventsLeft != eventsLeft || !slices.Contains(servers, c.Server)
	})
	s.inRandomOrder(selected, func(_ int, h *held) { h.use(connectTimeout) })
}

// checkConnections follows an event. It closes and evaluates the connections whose lifetime is over, or whose fate is settled.
func (s *site) checkConnections() (problems []string) {
	c := s.connections
	for _, h := range c.open {
		h.eventsLeft--
	}
	report := s.finishConnections(func(h *held) bool { return h.eventsLeft == 0 || c.endings.Settled(h.snapshot()) })
	if c.mustEnd && report.Outcomes[lifecycle.Ended] == 0 {
		report.Violations = append(report.Violations, "no connection has ended as required")
	}
	c.mustEnd = false
	return report.Violations
}

func (s *site) finishConnections(isDue func(*held) bool) lifecycle.Report {
	c := s.connections
	var due, remaining []*held
	for _, h := range c.open {
		if isDue(h) {
			due = append(due, h)
		} else {
			remaining = append(remaining, h)
		}
	}
	c.open = remaining
	observed := make([]lifecycle.Connection, len(due))
	s.inRandomOrder(due, func(i int, h *held) { observed[i] = h.finish() })
	report := c.endings.Report(observed)
	c.confirmed += report.Confirmed()
	s.logf("connections: %s; %d stay open", report, len(c.open))
	return report
}

// checkRemainingConnections follows the last event.
func (s *site) checkRemainingConnections() {
	for _, problem := range s.finishConnections(func(*held) bool { return true }).Violations {
		s.t.Errorf("in the end: %s", problem)
	}
	if s.connections.confirmed == 0 {
		s.t.Error("no connection has confirmed a guarantee")
	}
}
