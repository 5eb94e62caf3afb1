package arppolicy

import (
	"cmp"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
)

const (
	// unseenRefreshes is how many consecutive announcements must be missing. One and its
	// repetition may both be lost.
	unseenRefreshes = 3
	// minUnseenTimeout exceeds the longest pause between a new leader's first announcements, which
	// does not depend on the refresh interval.
	minUnseenTimeout = time.Minute
	// maxSightingGap is how long a sighting survives a loss of gossip or a stall of this process.
	maxSightingGap = minUnseenTimeout / 2
)

// Unseen is a group that another director claims, but whose announcements do not arrive here. A
// switch or hypervisor may be dropping them (port security, ARP inspection), in which case clients
// miss them too.
type Unseen struct {
	Group int
	Node  string
}

// sighting tracks the announcements of a group's remote leader. Its node is empty if there is none.
type sighting struct {
	node, mac string
	timeout   time.Duration
	// seenAt is the time of the last announcement, or when tracking started.
	seenAt, checkedAt time.Time
}

// Unseen returns the groups whose announcements are missing, in order.
func (m *Monitor) Unseen() []Unseen {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unseen
}

// updateUnseen reports whether the result of Unseen has changed.
func (m *Monitor) updateUnseen(view *state.View) bool {
	set, now := m.env.Peers(), time.Now()
	timeout := max(unseenRefreshes*cmp.Or(view.Pool.Refresh, announce.DefaultRefresh), minUnseenTimeout)
	observable := make([]bool, len(view.Groups))
	for number, g := range view.Groups {
		leader, _ := remoteLeader(set.Gossip, number)
		observable[number] = !g.Leader && !set.ByNode(leader).OtherRack &&
			view.Link(m.cfg.Interface).Running && m.cfg.VIPs.Representative(number).IsValid()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.unseen
	m.unseen = nil
	for number, last := range m.sightings {
		next := sighting{timeout: timeout, seenAt: now, checkedAt: now}
		// After a stall, frames that arrived in the meantime may still be unread.
		recent := now.Sub(last.checkedAt) < maxSightingGap
		if observable[number] {
			next.node, next.mac = remoteLeader(set.Gossip, number)
			if next.node == "" && recent {
				next = last
			}
		}
		if recent && last.node == next.node && last.mac == next.mac && last.timeout == next.timeout {
			next.seenAt = last.seenAt
		}
		m.sightings[number] = next
		if next.node != "" && now.Sub(next.seenAt) >= next.timeout {
			m.unseen = append(m.unseen, Unseen{number, next.node})
		}
	}
	return !slices.Equal(before, m.unseen)
}

// remoteLeader returns the director that itself reports announcing all VIPs of a group, if any.
func remoteLeader(view gossip.View, group int) (node, mac string) {
	for _, m := range view.Members {
		claims := slices.ContainsFunc(m.State.Claims, func(c gossip.Claim) bool { return c.Group == group && !c.Yielding })
		if claims && m.Liveness.Running() && !m.Relayed && !m.State.Impaired {
			return m.Node, m.State.MAC
		}
	}
	return "", ""
}

// recordSighting counts only gratuitous announcements. A reply to this director does not show what
// other hosts receive.
func (m *Monitor) recordSighting(claim announce.Claim, from string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.sightings[m.env.View().GroupOf(claim.VIP)]
	if claim.Kind == announce.Gratuitous && (claim.MAC.String() == s.mac || from != "" && from == s.node) {
		s.seenAt = time.Now()
	}
}
