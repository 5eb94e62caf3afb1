package director

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// presence is whether another director of the pool could take over.
type presence int

const (
	presenceUnknown presence = iota
	alone
	othersPresent
)

func (d *Director) presence() presence {
	d.mu.Lock()
	defer d.mu.Unlock()
	view := d.gossipView()
	switch {
	case slices.ContainsFunc(d.peers, func(p Peer) bool { return p.Live || vouched(p.Node, view) }):
		return othersPresent
	case d.peersKnown:
		return alone
	default:
		return presenceUnknown
	}
}

// peerWith returns the director of the pool that has the MAC, the zero Peer if
// none has.
func (d *Director) peerWith(mac ethernet.MAC) Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(d.peers, func(p Peer) bool { return strings.EqualFold(p.MAC, mac.String()) })
	if i < 0 {
		return Peer{}
	}
	return d.peers[i]
}

// nodeWith returns the node whose director has the MAC address, this one's included, as the API server and
// gossip tell; "" if none has.
func (d *Director) nodeWith(mac ethernet.MAC) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.peers {
		if strings.EqualFold(p.MAC, mac.String()) {
			return p.Node
		}
	}
	for _, member := range d.gossipView().Members {
		if strings.EqualFold(member.State.MAC, mac.String()) {
			return member.Node
		}
	}
	return ""
}

// isDirector says whether a director of the pool has the MAC address, this one included.
func (d *Director) isDirector(mac ethernet.MAC) bool { return d.nodeWith(mac) != "" }

// electorate lists the live peers as the election knows them.
func (d *Director) electorate() []election.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	var all []election.Peer
	view := d.gossipView()
	for _, p := range d.peers {
		if p.Live || vouched(p.Node, view) {
			all = append(all, p.elector())
		}
	}
	return all
}

// ownRank is what this director's node counts for.
func (d *Director) ownRank() Rank {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rank
}

// peerKernelAnswers names a peer whose kernel answers for the VIPs until its director
// takes them off, if any. Who is active already waits for nobody: without the API server
// the peer takes them off only for one that says that it is a candidate.
func (s *session) peerKernelAnswers() string {
	s.mu.Lock()
	active := slices.ContainsFunc(s.groups, func(g *group) bool { return g.decision.Announce })
	s.mu.Unlock()
	if active {
		return ""
	}
	view := s.gossip.view()
	for _, peer := range s.d.otherDirectors() {
		if peer.Live && peer.KernelAnswers && s.attends(peer.Node, view) {
			return peer.Node
		}
	}
	return ""
}
