// Package portcheck finds the TCP ports on which clients keep connecting and no handshake completes.
//
// That alone proves no fault, because a policy may refuse exactly these clients. A port counts as
// broken only if its pods also reset a probe, or if one of the clients could connect before. The result
// changes only the status. Start with Checker.Poll; history.go has the decisions.
package portcheck

import (
	"errors"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

const (
	pollInterval = 3 * time.Second
	// maxProbes limits the ports that are probed concurrently. Each blocks a thread.
	maxProbes = 16
	// maxFailedReads in a row are normal while the guard's table is created or replaced.
	maxFailedReads = 2
)

// Kernel is the part of handshakes.Observer that a Checker uses.
type Kernel interface {
	Ports() (map[netip.AddrPort]handshakes.Port, error)
}

// Store is the part of programmer.Store that a Checker uses.
type Store interface {
	Plan(netstate.Key) (plan.Desired, bool)
	Plans() iter.Seq2[uint64, plan.Desired]
}

// Config configures a Checker. All fields are required.
type Config struct {
	Store Store
	// Probe is normally passive.Probe.
	Probe func(netip.AddrPort) error
	// Changed is called when the result for a VIP has changed.
	Changed func(netstate.Key)
	Log     *slog.Logger
}

// Checker watches the ports of a director. Only Failing may be used concurrently with Poll.
type Checker struct {
	cfg Config

	// These fields belong to Poll.
	polledAt    time.Time
	enabled     bool
	failedReads int
	histories   map[netip.AddrPort]history
	probes      map[netip.AddrPort]probe
	owners      owners

	mu      sync.Mutex
	reasons map[netip.Addr]map[uint16]string
}

// probe is a running probe of a port's pods.
type probe struct {
	// streakStart identifies the streak that needs the result.
	streakStart time.Time
	closed      <-chan bool
}

// New returns a Checker.
func New(cfg Config) *Checker {
	cfg.Log = slog.New(logging.WithoutRepeats(cfg.Log.Handler()))
	return &Checker{
		cfg:       cfg,
		histories: map[netip.AddrPort]history{},
		probes:    map[netip.AddrPort]probe{},
		owners:    owners{},
		reasons:   map[netip.Addr]map[uint16]string{},
	}
}

// Failing returns conditions.Address.Handshakes for a VIP.
func (c *Checker) Failing(vip netip.Addr) map[uint16]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.reasons[vip])
}

// Poll reads the kernel if that is due, and reports whether any port is checked. It does not wait for probes.
func (c *Checker) Poll(kernel Kernel) bool {
	now := time.Now()
	c.collectProbes(now)
	if now.Sub(c.polledAt).Round(time.Second) < pollInterval {
		return c.enabled
	}
	c.polledAt = now
	c.enabled = c.anyChecked()
	ports := c.read(kernel)
	for port := range c.histories {
		if _, active := ports[port]; !active {
			c.update(port, handshakes.Port{}, now)
		}
	}
	c.owners.expire(now)
	for port, reading := range ports {
		desired, _ := c.cfg.Store.Plan(netstate.Key{Addr: port.Addr()})
		c.owners.recordTraffic(port, desired, now)
		// The kernel still remembers the clients of the port's previous owner. The new owner may refuse them by policy,
		// which must not look like an outage.
		if c.owners.changedRecently(port, now) {
			reading.ReturningClient = false
		}
		c.update(port, reading, now)
	}
	return c.enabled
}

func (c *Checker) anyChecked() bool {
	for _, desired := range c.cfg.Store.Plans() {
		if len(checkedPorts(desired)) > 0 {
			return true
		}
	}
	return false
}

// read returns no ports if it fails, so the results expire.
func (c *Checker) read(kernel Kernel) map[netip.AddrPort]handshakes.Port {
	if !c.enabled {
		return nil
	}
	ports, err := kernel.Ports()
	c.failedReads++
	if err == nil {
		c.failedReads = 0
	} else if c.failedReads > maxFailedReads {
		c.cfg.Log.Warn("Failed to read the handshakes of ports", "error", err)
	}
	return ports
}

func (c *Checker) update(port netip.AddrPort, reading handshakes.Port, now time.Time) {
	h := c.histories[port].next(reading, now)
	if h.sustained {
		desired, _ := c.cfg.Store.Plan(netstate.Key{Addr: port.Addr()})
		if !checkedPorts(desired)[port.Port()] {
			h = history{}
		} else if h.needsProbe(now) {
			c.startProbe(port, h.start, podsToProbe(desired, port.Port()))
		}
	}
	c.store(port, h, now)
}

// startProbe leaves the port to a later poll if too many probes are running.
func (c *Checker) startProbe(port netip.AddrPort, streakStart time.Time, pods []netip.AddrPort) {
	if _, running := c.probes[port]; running || len(c.probes) >= maxProbes {
		return
	}
	closed := make(chan bool, 1)
	c.probes[port] = probe{streakStart, closed}
	go func() { closed <- c.allReset(pods) }()
}

func (c *Checker) allReset(pods []netip.AddrPort) bool {
	for _, pod := range pods {
		// A NetworkPolicy can drop the director's probe to a healthy pod, so silence proves nothing. Only a reset
		// suggests that no program listens on the target port.
		if !errors.Is(c.cfg.Probe(pod), passive.ErrReset) {
			return false
		}
	}
	return len(pods) > 0
}

func (c *Checker) collectProbes(now time.Time) {
	for port, p := range c.probes {
		select {
		case closed := <-p.closed:
			delete(c.probes, port)
			// A handshake may have ended the streak while the probe ran. The result then says nothing about a later
			// streak.
			if h := c.histories[port]; h.start.Equal(p.streakStart) {
				c.store(port, h.afterProbe(closed, now), now)
			}
		default:
		}
	}
}

func (c *Checker) store(port netip.AddrPort, h history, now time.Time) {
	if reason := h.reason(); reason != c.histories[port].reason() {
		c.setReason(port, reason)
		c.cfg.Changed(netstate.Key{Addr: port.Addr()})
	}
	if h.obsolete(now) {
		delete(c.histories, port)
	} else {
		c.histories[port] = h
	}
}

func (c *Checker) setReason(port netip.AddrPort, reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	vip := port.Addr()
	if c.reasons[vip] == nil {
		c.reasons[vip] = map[uint16]string{}
	}
	c.reasons[vip][port.Port()] = reason
	if reason == "" {
		delete(c.reasons[vip], port.Port())
	}
	if len(c.reasons[vip]) == 0 {
		delete(c.reasons, vip)
	}
}
