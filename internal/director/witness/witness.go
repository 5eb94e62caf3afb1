// Package witness finds out whether a host that has stopped answering this director's probes is alive, as
// after a new firewall rule. The evidence is a peer that the host still answers, or a renewal of its node's
// Lease. Start with Tracker.Observe.
package witness

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// peerDelay exceeds the time by which a peer can be late in noticing that a host has died.
	peerDelay = 3 * time.Second
	// observationTTL exceeds the longest interval of the checks that call Observe.
	observationTTL = 10 * time.Second
	// leaseInterval is the time between two reads of a silent node's Lease, and the timeout of each.
	leaseInterval = 2 * time.Second
	// renewalTTL exceeds the 10 s between a kubelet's renewals.
	renewalTTL = 15 * time.Second
)

// Reply is what a check has received from a host.
type Reply int

const (
	// Inconclusive means that the host has never answered, or that its address does not resolve.
	Inconclusive Reply = iota
	// Answers means that the host itself answers.
	Answers
	// Silent means that it has stopped answering, although its address resolves.
	Silent
)

// Config configures a Tracker.
type Config struct {
	// Peers and Publish must not block.
	Peers   func() gossip.View
	Publish func(func(*gossip.State))
	// RenewedAt returns the last renewal of the Lease of the node with an address, by that node's clock.
	// It returns the zero time if the address is not a node's. It may be nil.
	RenewedAt func(context.Context, netip.Addr) (time.Time, error)
}

// Tracker is safe for concurrent use.
type Tracker struct {
	cfg Config
	// silence is notified when a host falls silent.
	silence wakeup.Signal

	mu    sync.Mutex
	hosts map[netip.Addr]*host
}

// host is discarded whenever its reply changes.
type host struct {
	reply             Reply
	since, observedAt time.Time
	// renewal is the last value of Config.RenewedAt, and renewalSeenAt is when it last changed.
	renewal, renewalSeenAt time.Time
}

// New returns a Tracker.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, silence: wakeup.NewSignal(), hosts: map[netip.Addr]*host{}}
}

// Observe records the result of a check. It reports whether other evidence shows that a Silent host is alive.
func (t *Tracker) Observe(addr netip.Addr, reply Reply) (alive bool) {
	now := time.Now()
	h := t.record(addr, reply, now)
	if reply != Silent {
		return false
	}
	renewed := now.Sub(h.renewalSeenAt) < renewalTTL
	return renewed || now.Sub(h.since) >= peerDelay && t.answersPeer(addr)
}

func (t *Tracker) record(addr netip.Addr, reply Reply, now time.Time) host {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[addr]
	if h == nil || h.reply != reply {
		h = &host{reply: reply, since: now}
		t.hosts[addr] = h
		if reply == Silent {
			t.silence.Notify()
		}
	}
	h.observedAt = now
	return *h
}

func (t *Tracker) answersPeer(addr netip.Addr) bool {
	return slices.ContainsFunc(t.peers(), func(m gossip.Member) bool {
		return slices.Contains(m.State.Servers.AnsweringHosts, gossip.HashOf(addr))
	})
}

// peers returns the members whose states are current.
func (t *Tracker) peers() (current []gossip.Member) {
	for _, m := range t.cfg.Peers().Members {
		if m.Liveness.Heard() && !m.Relayed {
			current = append(current, m)
		}
	}
	return current
}

// with returns the hosts that have a reply, and discards those that are no longer checked.
func (t *Tracker) with(reply Reply) (addrs []netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(t.hosts, func(_ netip.Addr, h *host) bool { return now.Sub(h.observedAt) > observationTTL })
	for addr, h := range t.hosts {
		if h.reply == reply {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// Sync publishes the silent hosts, and which of the peers' silent hosts answer here. Call it twice a second.
func (t *Tracker) Sync() {
	var questioned, silent, answering []gossip.AddressHash
	for _, m := range t.peers() {
		questioned = append(questioned, m.State.Servers.SilentHosts...)
	}
	for _, addr := range t.with(Silent) {
		silent = append(silent, gossip.HashOf(addr))
	}
	if len(questioned) > 0 {
		for _, addr := range t.with(Answers) {
			if hash := gossip.HashOf(addr); slices.Contains(questioned, hash) {
				answering = append(answering, hash)
			}
		}
	}
	t.cfg.Publish(func(s *gossip.State) {
		s.Servers.SilentHosts = lowest(silent)
		s.Servers.AnsweringHosts = lowest(answering)
	})
}

func lowest(hashes []gossip.AddressHash) []gossip.AddressHash {
	slices.Sort(hashes)
	return hashes[:min(len(hashes), gossip.MaxHosts)]
}

// Run reads the Leases of silent nodes until ctx ends. It makes no request while all hosts answer.
func (t *Tracker) Run(ctx context.Context) {
	for t.cfg.RenewedAt != nil && t.silence.Await(ctx) {
		for silent := t.with(Silent); len(silent) > 0; silent = t.with(Silent) {
			for _, addr := range silent {
				t.readLease(ctx, addr)
			}
			if !wakeup.Sleep(ctx, leaseInterval) {
				return
			}
		}
	}
}

// readLease compares two reads, because the node's clock may differ from this one.
func (t *Tracker) readLease(ctx context.Context, addr netip.Addr) {
	ctx, cancel := context.WithTimeout(ctx, leaseInterval)
	defer cancel()
	renewal, err := t.cfg.RenewedAt(ctx, addr)
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.hosts[addr]
	if err != nil || h == nil {
		return
	}
	if !h.renewal.IsZero() && renewal.After(h.renewal) {
		h.renewalSeenAt = time.Now()
	}
	h.renewal = renewal
}
