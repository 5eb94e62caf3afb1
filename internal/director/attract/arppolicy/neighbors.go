package arppolicy

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// reclaimInterval is the time between probes for VIPs that are in conflict.
	reclaimInterval = 5 * time.Second
	// Neighbors are pointed to the new owner of a withdrawn VIP several times, because a frame may
	// be lost.
	redirectRounds   = 3
	redirectInterval = time.Second
)

// withdraw schedules a redirect for those of the VIPs that this director was announcing.
func (m *Monitor) withdraw(vips []netip.Addr) {
	view := m.env.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, vip := range vips {
		if view.Groups[view.GroupOf(vip)].Leader && !view.Routed(vip) {
			m.withdrawn[vip] = redirectRounds
			m.withdrawal.Notify()
		}
	}
}

// Disclaim points neighbors to the active directors of IPv4 VIPs for which this standby's kernel has
// answered by mistake. With NAT, their connections fail for as long as they use this node.
func (m *Monitor) Disclaim(keys []netstate.Key) {
	view := m.env.View()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range keys {
		vip := key.Addr
		if vip.Is4() && !view.Groups[view.GroupOf(vip)].Leader && !view.Routed(vip) && view.Placement.LinkOf(vip) == m.cfg.Interface {
			m.withdrawn[vip] = redirectRounds
			m.withdrawal.Notify()
		}
	}
}

// nextRound returns the withdrawn VIPs that have rounds left, and uses one up.
func (m *Monitor) nextRound() []netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	vips := slices.Collect(maps.Keys(m.withdrawn))
	for _, vip := range vips {
		m.withdrawn[vip]--
		if m.withdrawn[vip] == 0 {
			delete(m.withdrawn, vip)
		}
	}
	return vips
}

// correctNeighbors updates the neighbors' caches after a conflict ends, until ctx ends. They would
// otherwise send to the wrong host for a minute or longer.
func (m *Monitor) correctNeighbors(ctx context.Context, network Network, announcer Announcer) {
	ticker := time.NewTicker(reclaimInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			m.reclaim(ctx, network, announcer)
		case <-m.withdrawal:
			for vips := m.nextRound(); len(vips) > 0; vips = m.nextRound() {
				m.redirect(ctx, network, announcer, vips)
				if !wakeup.Sleep(ctx, redirectInterval) {
					return
				}
			}
		}
	}
}

// redirect points neighbors to the hosts that answer for withdrawn VIPs.
func (m *Monitor) redirect(ctx context.Context, network Network, announcer Announcer, vips []netip.Addr) {
	for batch := range slices.Chunk(vips, neighbor.MaxTargets) {
		found, _ := network.Probe(ctx, batch) // The next round makes up for a failure.
		for vip, owners := range found.Answers {
			if !m.mayRedirect(vip, owners) {
				continue
			}
			if err := announcer.PointTo(vip, owners[0]); err != nil {
				m.env.Log.Warn("Failed to point neighbors to the owner of a withdrawn VIP", "vip", vip, "mac", owners[0].String(), "error", err)
			}
		}
	}
}

// mayRedirect lets a leader name only a host outside the pool, or the node to which it has left the address. For a
// VIP that it has, a standby may name only a single director.
func (m *Monitor) mayRedirect(vip netip.Addr, owners []ethernet.MAC) bool {
	set := m.env.Peers()
	if !slices.ContainsFunc(owners, func(mac ethernet.MAC) bool { return set.NodeByMAC(mac) != "" }) {
		return !m.env.IsVIP(vip) || m.leads(vip)
	}
	return len(owners) == 1 && (!m.leads(vip) || m.cfg.Owner(vip) == owners[0])
}

func (m *Monitor) leads(vip netip.Addr) bool {
	view := m.env.View()
	return view.Groups[view.GroupOf(vip)].Leader
}

// reclaim announces the VIPs in conflict for which no other host answers any longer, once after each claim.
func (m *Monitor) reclaim(ctx context.Context, network Network, announcer Announcer) {
	for batch := range slices.Chunk(m.unreclaimed(), neighbor.MaxTargets) {
		found, err := network.Probe(ctx, batch)
		// A busy director may stall in every probe, and a needless announcement does less harm than a missing one.
		if err != nil && !errors.Is(err, neighbor.ErrStalled) {
			return
		}
		free := slices.DeleteFunc(batch, func(vip netip.Addr) bool { return len(found.Answers[vip]) > 0 })
		m.markReclaimed(free)
		announcer.Repeat(free...)
	}
}

// unreclaimed returns the VIPs that another host has claimed since they were last reclaimed.
func (m *Monitor) unreclaimed() []netip.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	vips := map[netip.Addr]bool{}
	view := m.env.View()
	for number := range view.Groups {
		for key, claim := range m.claimsOf(view, number) {
			if !claim.reclaimed && !claim.expired() {
				vips[key.vip] = true
			}
		}
	}
	return slices.Collect(maps.Keys(vips))
}

func (m *Monitor) markReclaimed(vips []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, set := range m.conflicts {
		for key, claim := range set.claims {
			if slices.Contains(vips, key.vip) {
				claim.reclaimed = true
				set.claims[key] = claim
			}
		}
	}
}
