package hosts

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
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

// CutOffConfig configures a CutOff. None of its functions may block.
type CutOffConfig struct {
	// Replanned returns the VIPs whose plans have changed since the last call.
	Replanned func() map[netstate.Key]struct{}
	Plan      func(netstate.Key) (plan.Desired, bool)
	// Watch is Table.Watch.
	Watch        func(netip.AddrPort) Reach
	APIReachable func() bool
	Publish      func(func(*gossip.State))
}

// Comparison must not be modified.
type Comparison struct {
	// VIPs are those whose servers only other directors reach, sorted.
	VIPs []netip.Addr
	// Successors has an entry for each group of these: the peers that serve one of them, and every VIP of
	// the group that this director serves.
	Successors map[int][]string
	// HeldDown means that there was such a VIP within holdDown.
	HeldDown bool
}

// CutOff finds out whether this director is cut off from real servers that another one reaches. It uses only
// each director's Reach, so a server that is dead for all of them, or fails its health checks, moves nothing.
// It is not safe for concurrent use.
type CutOff struct {
	env   *state.Env
	cfg   CutOffConfig
	index index
	// behindSince is since when a peer has served each VIP that this director cannot.
	behindSince         map[netip.Addr]time.Time
	syncedAt, heldUntil time.Time
	result              Comparison
}

// NewCutOff returns a CutOff.
func NewCutOff(env *state.Env, cfg CutOffConfig) *CutOff {
	return &CutOff{env: env, cfg: cfg, index: index{map[netip.Addr]hostSet{}, map[hostSet]map[netip.Addr]struct{}{}}}
}

// Sync publishes the VIPs that this director cannot serve, and returns the comparison. Call it twice a second.
func (c *CutOff) Sync() Comparison {
	now := time.Now()
	if now.Sub(c.syncedAt) < minInterval {
		return c.result
	}
	if now.Sub(c.syncedAt) > confirmAfter/2 {
		c.behindSince = nil // This process has stalled, so its probes are outdated.
	}
	c.syncedAt = now
	for key := range c.cfg.Replanned() {
		desired, _ := c.cfg.Plan(key)
		c.index.update(key.Addr, desired)
	}
	set := c.env.Peers()
	peers := reportsOf(set.Gossip, c.cfg.APIReachable())
	var unserved map[netip.Addr]Reach
	if len(set.List) > 0 {
		unserved = c.unserved(peers)
	}
	list := encode(unserved)
	c.cfg.Publish(func(s *gossip.State) { s.Servers.Unserved = list })
	next := Comparison{VIPs: c.cutOff(unserved, peers, now)}
	if len(next.VIPs) > 0 {
		c.heldUntil = now.Add(holdDown)
		next.Successors = c.successors(next.VIPs, unserved, peers)
	}
	next.HeldDown = now.Before(c.heldUntil)
	if len(next.VIPs) > 0 && len(c.result.VIPs) == 0 {
		c.env.Log.Warn("Only other directors reach the real servers of some VIPs", "first", next.VIPs[0], "vips", len(next.VIPs))
	}
	c.result = next
	return next
}

// unserved returns the VIPs without a host that is known to answer. An ARP reply is not enough against a peer's
// unanswered echo requests: this director may have started after the host had died.
func (c *CutOff) unserved(peers reports) map[netip.Addr]Reach {
	all := map[netip.Addr]Reach{}
	anyReported := slices.ContainsFunc(peers, func(r report) bool { return len(r.unserved) > 0 })
	for set, vips := range c.index.vips {
		reach := set.reach(c.cfg.Watch)
		undisputed := reach == Resolved && !anyReported
		if reach == Reached || undisputed {
			continue
		}
		for vip := range vips {
			if reach != Resolved || peers.unresponsive(vip) {
				all[vip] = reach
			}
		}
	}
	return all
}

// cutOff returns Comparison.VIPs.
func (c *CutOff) cutOff(unserved map[netip.Addr]Reach, peers reports, now time.Time) (vips []netip.Addr) {
	since := map[netip.Addr]time.Time{}
	for vip, reach := range unserved {
		// The other hosts are probed only once the first has failed. The confirmation runs meanwhile.
		awaitsOthers := reach == Unknown && c.firstHostFailed(vip)
		behind := reach.failed() || awaitsOthers
		if !behind || !slices.ContainsFunc(peers, func(r report) bool { return r.serves(vip) }) {
			continue
		}
		start := now
		if awaitsOthers {
			// A peer may have had a last reply from another host just before that one failed too. Its report must expire first.
			start = now.Add(slowInterval)
		}
		since[vip] = cmp.Or(c.behindSince[vip], start)
		if reach.failed() && now.Sub(since[vip]) >= confirmAfter {
			vips = append(vips, vip)
		}
	}
	c.behindSince = since
	slices.SortFunc(vips, netip.Addr.Compare)
	return vips
}

func (c *CutOff) firstHostFailed(vip netip.Addr) bool {
	first := c.index.hosts[vip].lowest[0]
	return first.IsValid() && c.cfg.Watch(first).failed()
}

// successors returns Comparison.Successors.
func (c *CutOff) successors(cutOff []netip.Addr, unserved map[netip.Addr]Reach, peers reports) map[int][]string {
	view := c.env.View()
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
		for vip := range c.index.hosts {
			// The whole group moves at once. A peer that lacks a VIP which works here would only trade one outage for
			// another.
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
