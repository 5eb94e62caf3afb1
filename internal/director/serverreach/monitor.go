// Package serverreach finds out whether this director is cut off from real servers that another one reaches.
// It uses only the directors' own probes of the hosts, so a server that is dead for all of them, or fails
// its health checks, moves nothing. Start with Monitor.Sync.
package serverreach

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// confirmAfter is how long a peer must reach what this director does not. It exceeds the time by which
	// one of them can be ahead in noticing a server's failure or return.
	confirmAfter = 4 * time.Second
	// holdDown is how long the director stays impaired afterward, so that a flapping path moves a group only once.
	holdDown = time.Minute
	// minInterval limits the evaluations while plans change.
	minInterval = 250 * time.Millisecond
)

// Config configures a Monitor. None of its functions may block.
type Config struct {
	// Replanned returns the VIPs whose plans have changed since the last call.
	Replanned func() map[netstate.Key]struct{}
	Plan      func(netstate.Key) (plan.Desired, bool)
	// Watch is neighbor.Prober.Watch.
	Watch        func(netip.Addr) neighbor.Presence
	APIReachable func() bool
	Publish      func(func(*gossip.State))
}

// Result must not be modified.
type Result struct {
	// CutOff are the sorted VIPs whose servers only other directors reach.
	CutOff []netip.Addr
	// Successors has an entry for each group of these: the peers that serve one of them, and every VIP of
	// the group that this director serves.
	Successors map[int][]string
	// HeldDown means that there was such a VIP within holdDown.
	HeldDown bool
}

// Monitor compares this director's reach with that of its peers. It is not safe for concurrent use.
type Monitor struct {
	env   *state.Env
	cfg   Config
	index index
	// behindSince is since when a peer has served each VIP that this director cannot.
	behindSince         map[netip.Addr]time.Time
	syncedAt, heldUntil time.Time
	result              Result
}

// New returns a Monitor.
func New(env *state.Env, cfg Config) *Monitor {
	return &Monitor{env: env, cfg: cfg, index: index{map[netip.Addr]hostSet{}, map[hostSet]map[netip.Addr]struct{}{}}}
}

// Sync publishes the VIPs that this director cannot serve, and returns the comparison. Call it twice a second.
func (m *Monitor) Sync() Result {
	now := time.Now()
	if now.Sub(m.syncedAt) < minInterval {
		return m.result
	}
	if now.Sub(m.syncedAt) > confirmAfter/2 {
		m.behindSince = nil // This process has stalled, so its probes are outdated.
	}
	m.syncedAt = now
	for key := range m.cfg.Replanned() {
		desired, _ := m.cfg.Plan(key)
		m.index.update(key.Addr, desired)
	}
	set := m.env.Peers()
	peers := reportsOf(set.Gossip, m.cfg.APIReachable())
	var unserved map[netip.Addr]neighbor.Presence
	if len(set.List) > 0 {
		unserved = m.unserved(peers)
	}
	list := encode(unserved)
	m.cfg.Publish(func(s *gossip.State) { s.Servers.Unserved = list })
	next := Result{CutOff: m.cutOff(unserved, peers, now)}
	if len(next.CutOff) > 0 {
		m.heldUntil = now.Add(holdDown)
		next.Successors = m.successors(next.CutOff, unserved, peers)
	}
	next.HeldDown = now.Before(m.heldUntil)
	if len(next.CutOff) > 0 && len(m.result.CutOff) == 0 {
		m.env.Log.Warn("Only other directors reach the real servers of some VIPs", "first", next.CutOff[0], "vips", len(next.CutOff))
	}
	m.result = next
	return next
}

// unserved returns the VIPs without a host that is known to answer. An ARP reply is not enough against a peer's
// unanswered echo requests: this director may have started after the host had died.
func (m *Monitor) unserved(peers reports) map[netip.Addr]neighbor.Presence {
	all := map[netip.Addr]neighbor.Presence{}
	anyReported := slices.ContainsFunc(peers, func(r report) bool { return len(r.unserved) > 0 })
	for set, vips := range m.index.vips {
		presence := set.presence(m.cfg.Watch)
		if presence == neighbor.Alive || presence == neighbor.Resolved && !anyReported {
			continue
		}
		for vip := range vips {
			if presence != neighbor.Resolved || peers.unresponsive(vip) {
				all[vip] = presence
			}
		}
	}
	return all
}

// cutOff returns Result.CutOff.
func (m *Monitor) cutOff(unserved map[netip.Addr]neighbor.Presence, peers reports, now time.Time) (vips []netip.Addr) {
	since := map[netip.Addr]time.Time{}
	for vip, presence := range unserved {
		failed := presence == neighbor.Absent || presence == neighbor.Unresponsive
		if !failed || !slices.ContainsFunc(peers, func(r report) bool { return r.serves(vip) }) {
			continue
		}
		since[vip] = cmp.Or(m.behindSince[vip], now)
		if now.Sub(since[vip]) >= confirmAfter {
			vips = append(vips, vip)
		}
	}
	m.behindSince = since
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

// successors returns Result.Successors.
func (m *Monitor) successors(cutOff []netip.Addr, unserved map[netip.Addr]neighbor.Presence, peers reports) map[int][]string {
	view := m.env.View()
	all := map[int][]string{}
	for _, vip := range cutOff {
		all[view.GroupOf(vip)] = nil
	}
	for _, peer := range peers {
		better := map[int]bool{}
		for _, vip := range cutOff {
			if peer.serves(vip) {
				better[view.GroupOf(vip)] = true
			}
		}
		for vip := range m.index.hosts {
			if _, failing := unserved[vip]; !failing && !peer.serves(vip) {
				delete(better, view.GroupOf(vip))
			}
		}
		for group := range better {
			all[group] = append(all[group], peer.node)
		}
	}
	return all
}
