package director

import (
	"cmp"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
)

const (
	// unseenRefreshes is how many announcements in a row have to be missing to be missed:
	// one may get lost, and its repetition too.
	unseenRefreshes = 3
	// unseenAtLeast is longer than the longest pause between the announcements of one that
	// has just begun, however often it refreshes them later.
	unseenAtLeast = time.Minute
	// unseenGap is for how long a group is taken to be announced by whom it was, though
	// gossip lost it, or this process stood still.
	unseenGap = unseenAtLeast / 2
)

// Unseen is a group that another director says it announces, though nothing of that is
// seen on the segment: a switch or a hypervisor may drop it (port security, ARP
// inspection), and then clients do not learn either where the VIPs are.
type Unseen struct {
	Group int
	Node  string
}

// sighting is since when nothing has been seen of what a node announces. The zero value is
// for a group that nobody else announces.
type sighting struct {
	node, mac string
	// patience is for how long nothing needs to be seen.
	patience time.Duration
	// since is when something last was, or when it began to matter; looked when that was
	// last asked.
	since, looked time.Time
}

// lookOut takes note of who else announces which group, and says whether the groups of
// which nothing is seen are others than before.
func (s *session) lookOut() (changed bool) {
	view, vips, now := s.gossip.view(), s.vipsOf(s.groups), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.unseen
	s.unseen = nil
	for _, g := range s.groups {
		last, next := g.sighting, sighting{since: now, looked: now, patience: max(unseenRefreshes*cmp.Or(s.pool.Refresh, announce.DefaultRefresh), unseenAtLeast)}
		recent := now.Sub(last.looked) < unseenGap
		if _, any := vips[g]; any && !g.decision.Announce && s.node.link.Running {
			next.node, next.mac = announcerOf(view, g.number)
			if next.node == "" && recent {
				next = last
			}
		}
		// Who stood still has yet to read what arrived meanwhile.
		if last.node == next.node && last.mac == next.mac && last.patience == next.patience && recent {
			next.since = last.since
		}
		g.sighting = next
		if next.node != "" && now.Sub(next.since) >= next.patience {
			s.unseen = append(s.unseen, Unseen{g.number, next.node})
		}
	}
	s.d.cfg.Metrics.unseen(len(s.unseen))
	return !slices.Equal(before, s.unseen)
}

// announcerOf returns the director that tells this one that it announces a group, and all
// VIPs of it; nothing if none does.
func announcerOf(view gossip.View, group int) (node, mac string) {
	for _, m := range view.Members {
		told := m.Alive && !m.Relayed && !m.State.Impaired
		if told && slices.ContainsFunc(m.State.Claims, func(c gossip.Claim) bool { return c.Group == group && !c.Yielding }) {
			return m.Node, m.State.MAC
		}
	}
	return "", ""
}

// see takes note of an announcement of a VIP of the group. What is sent to this director
// alone says nothing of what others get to see.
func (g *group) see(claim announce.Claim) {
	g.s.mu.Lock()
	defer g.s.mu.Unlock()
	if claim.Kind == announce.Gratuitous && claim.MAC.String() == g.sighting.mac {
		g.sighting.since = time.Now()
	}
}
