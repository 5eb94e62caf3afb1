package roles

import (
	"errors"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// faultGrace lists the faults that impair a director, with the time for which it then keeps its
// groups. If the network has failed for all directors, the peers report that within this time.
var faultGrace = map[state.FaultKind]time.Duration{state.Down: 300 * time.Millisecond, state.Silent: 1500 * time.Millisecond}

// Fitness is the director's assessment of itself, apart from the host and links in the View.
type Fitness struct {
	// Candidate is true if the director may become active.
	Candidate bool
	// Cold is true if it may not have received all connections of its peers yet.
	Cold bool
	// Firewalled is true if the node's firewall drops client traffic.
	Firewalled bool
	// Unrouted is true if the pool uses BGP and this director has no session.
	Unrouted bool
	// LacksSession is routes.Status.LacksSession.
	LacksSession bool
	// Rejected lists the VIPs that the kernel persistently rejects.
	Rejected []programmer.Failure
}

// SetFitness passes the standing of this director and its peers to the electors, and publishes
// this director's.
func (e *Elections) SetFitness(f Fitness) {
	e.adaptDuration()
	view, set := e.env.View(), e.env.Peers()
	spread := election.Distribution{Pool: view.Pool.Name}
	for _, g := range view.Groups {
		spread.Holders = append(spread.Holders, g.Holder)
	}
	var others []election.Peer
	for _, p := range set.Electorate() {
		other := toElection(p)
		other.Held = spread.Held(p.Node)
		others = append(others, other)
	}
	grace, faulty := faultGrace[view.WorstFault().Kind]
	impaired := faulty || f.Firewalled || f.Unrouted || len(f.Rejected) > 0
	self := toElection(peers.Peer{
		Node: e.env.Node, Candidate: f.Candidate, Impaired: impaired || f.LacksSession, Cold: f.Cold, Rank: set.Rank,
	})
	own := election.Candidacy{
		Candidate: self.Candidate, Unfit: unfit(view), Impaired: self.Impaired, ImpairedGrace: grace, Cold: self.Cold,
		Cordoned: self.Cordoned, Excluded: self.Excluded, Priority: self.Priority, Held: spread.Held(e.env.Node),
	}
	requested, ok := spread.GroupToRequest(self, others)
	for number, elector := range e.electors {
		standing := own
		standing.Impaired = faulty || f.Impairs(view, number)
		standing.Rebalance = ok && requested == number
		standing.Rack = set.Rank.Rack
		standing.ActiveRack = set.Rank.Rack
		if holder := view.Groups[number].LastHolder; holder != e.env.Node {
			standing.ActiveRack = set.ByNode(holder).Rank.Rack
		}
		elector.SetPeers(others)
		elector.SetCandidacy(standing)
	}
	e.env.Update(func(v *state.View) {
		v.Standing = own
		v.OnlyLacksSession = f.LacksSession && !impaired
	})
	e.publish()
}

// Impairs reports whether the director is impaired for a group. A leader is impaired only by
// rejected VIPs of that group. A standby is impaired by any, because its peers see a single flag
// for all groups and would dismiss its requests.
func (f Fitness) Impairs(view *state.View, group int) bool {
	return f.Firewalled || f.Unrouted || f.LacksSession || slices.ContainsFunc(f.Rejected, func(r programmer.Failure) bool {
		return !view.Groups[group].Leader || view.GroupOf(r.Key.Addr) == group
	})
}

// unfit reports whether the host or the primary link is known to be unusable. One that has not
// been examined yet is not unfit.
func unfit(view *state.View) bool {
	link, err := view.Primary(), view.Host.Err
	return err != nil && !errors.Is(err, state.ErrPending) || link.Err != nil || link.Observed && (!link.Up || !link.Running)
}

func toElection(p peers.Peer) election.Peer {
	return election.Peer{
		Node: p.Node, Candidate: p.Candidate, Impaired: p.Impaired, Cold: p.Cold,
		Cordoned: p.Rank.Cordoned, Excluded: p.Rank.Excluded, Priority: p.Rank.Priority, Rack: p.Rank.Rack,
	}
}

// ForwardGossip passes the current gossip view to the electors.
func (e *Elections) ForwardGossip() {
	e.forwarding.Lock()
	defer e.forwarding.Unlock()
	set := e.env.Peers()
	var expected []election.Peer
	for _, p := range set.Expected() {
		expected = append(expected, toElection(p))
	}
	for number, elector := range e.electors {
		elector.SetGossip(peerReports(set.Gossip, expected, number))
	}
}

// peerReports returns a report on each expected peer and on each other member. A member that has
// left claims nothing. If it is expected it is still listed, so that the last remaining director
// probes for the VIPs.
func peerReports(view gossip.View, expected []election.Peer, group int) []election.PeerReport {
	all := make([]election.PeerReport, 0, len(expected))
	for _, peer := range expected {
		m, _ := view.Member(peer.Node)
		all = append(all, peerReport(peer, m, group))
	}
	for _, m := range view.Members {
		if !m.Left && !slices.ContainsFunc(expected, func(p election.Peer) bool { return p.Node == m.Node }) {
			all = append(all, peerReport(election.Peer{Node: m.Node}, m, group))
		}
	}
	return all
}

// peerReport ignores state that other members relayed: a takeover must rest on the peer's own
// messages.
func peerReport(peer election.Peer, m gossip.Member, group int) election.PeerReport {
	r := election.PeerReport{Peer: peer}
	if m.Left || m.LastSeen.IsZero() {
		return r
	}
	r.LastSeen = m.LastSeen
	r.Overdue = m.Overdue
	if m.Silent {
		r.SilentAt = m.SilentAt
	}
	if m.Dead {
		r.DeadAt = m.DeadAt
	}
	for _, c := range m.DirectClaims {
		if c.Group == group {
			r.Claim = election.Claim{Epoch: c.Epoch, Confirmed: c.Confirmed, Yielding: c.Yielding}
		}
	}
	if m.Relayed {
		return r
	}
	r.APIReachable, r.APIUnreachable = m.State.APIReachable, !m.State.APIReachable
	r.Candidate = m.State.Candidate
	r.Impaired = m.State.Impaired
	r.Cordoned = m.State.Cordoned
	r.Cold = m.State.Cold
	r.Excluded = m.State.Excluded
	r.Priority = m.State.Priority
	return r
}
