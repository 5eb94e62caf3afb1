package director

import (
	"cmp"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// tellElectors tells the electors what gossip knows of the other directors.
func (s *session) tellElectors() {
	if s.d.cfg.Gossip == nil {
		return
	}
	// What was seen earlier must not come later.
	s.tellingElectors.Lock()
	defer s.tellingElectors.Unlock()
	view, peers := s.gossip.view(), s.d.expected(s.name)
	for _, g := range s.groups {
		g.elector.SetGossip(peerReports(view, peers, g.number))
	}
}

// attends says whether the director of a node is there to take the VIPs off its kernel,
// and to say so. One that is dead, or has left, is not, and the API server takes most of a
// minute to miss its machine. Of one that gossip never met, or that does not reach the API
// server, the Leases tell: it is not there if others hold them all, or if its own, or
// those that it gave up, have had their time.
func (s *session) attends(node string, view gossip.View) bool {
	m, _ := view.Member(node)
	if m.Dead || m.Left {
		return false
	}
	if m.Alive && (m.Relayed || m.State.APIReachable) {
		return true
	}
	return slices.ContainsFunc(s.groups, func(g *group) bool {
		lease := g.elector.Status().Lease
		fresh := s.now().Before(lease.ChangedAt.Add(cmp.Or(lease.Duration, LeaseDuration)))
		return !lease.Known || fresh && (lease.Holder == "" || lease.Holder == node)
	})
}

// expected lists the other directors of the pool that gossip should hear, as the
// election knows them: those that are live, since a director that starts waits a
// moment for whoever was not heard. Until the API server has told, those count that
// an earlier process knew. Without keys nobody can be heard.
func (d *Director) expected(pool string) []election.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.gossipKeys) == 0 {
		return nil
	}
	known := d.peers
	if !d.peersKnown && d.restored != nil && d.restored.Pool == pool {
		known = peersIn(*d.restored)
	}
	var all []election.Peer
	for _, p := range known {
		if p.Live {
			all = append(all, p.elector())
		}
	}
	return all
}

// elector returns the peer as the election knows it.
func (p Peer) elector() election.Peer {
	return election.Peer{
		Node: p.Node, Candidate: p.Candidate, Impaired: p.Impaired, Cordoned: p.Rank.Cordoned, Cold: p.Cold, Priority: p.Rank.Priority,
		Excluded: p.Rank.Excluded,
	}
}

// peerReports returns what gossip tells of a group: of each peer that is expected, and
// of who else is there, in the order of their nodes. Who took its leave claims
// nothing any more, as if it had never been heard. If it is expected it is among them all
// the same, so that the last one that is left asks whether anybody answers for the VIPs.
func peerReports(view gossip.View, peers []election.Peer, group int) []election.PeerReport {
	all := make([]election.PeerReport, 0, len(peers))
	for _, peer := range peers {
		m, known := view.Member(peer.Node)
		all = append(all, peerReport(peer, m, known && !m.Left, group))
	}
	for _, m := range view.Members {
		expected := slices.ContainsFunc(peers, func(p election.Peer) bool { return p.Node == m.Node })
		if !expected && !m.Left {
			all = append(all, peerReport(election.Peer{Node: m.Node}, m, true, group))
		}
	}
	return all
}

// peerReport returns what gossip tells of one peer. What others say in its name says
// neither that it was heard nor what it claims: a takeover rests on its own word.
func peerReport(peer election.Peer, m gossip.Member, known bool, group int) election.PeerReport {
	w := election.PeerReport{Peer: peer}
	if !known || m.HeardAt.IsZero() {
		return w
	}
	w.HeardAt = m.HeardAt
	if m.Silent {
		w.SilentAt = m.SilentAt
	}
	if m.Dead {
		w.DeadAt = m.DeadAt
	}
	for _, c := range m.Said {
		if c.Group == group {
			w.Claim = election.Claim{Epoch: c.Epoch, Confirmed: c.Confirmed, Yielding: c.Yielding}
		}
	}
	if m.Relayed {
		return w
	}
	w.APIReachable, w.APIUnreachable = m.State.APIReachable, !m.State.APIReachable
	w.Candidate, w.Impaired, w.Cordoned = m.State.Candidate, m.State.Impaired, m.State.Cordoned
	w.Cold, w.Excluded, w.Priority = m.State.Cold, m.State.Excluded, m.State.Priority
	return w
}
