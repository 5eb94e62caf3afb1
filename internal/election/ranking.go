package election

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"slices"
	"time"
)

const (
	// rankDelay staggers the candidates' attempts to take a Lease. It is about one write's latency.
	rankDelay = 100 * time.Millisecond
	// successorDelay is the head start of a named successor.
	successorDelay = 300 * time.Millisecond
	// headStart covers the different times at which busy directors notice a failure.
	headStart = 500 * time.Millisecond
)

// Each penalty outweighs all before it: VIPs that are not forwarded are worse than connections
// that are reset once, and those are worse than a node that is about to be drained. An excluded
// node keeps working, so it counts least.
const (
	penaltyExcluded = 1 << iota
	penaltyCordoned
	penaltyCold
	penaltyImpaired
)

// penalty sums up what ranks a director lower regardless of its priority.
func (p Peer) penalty() int {
	penalty := 0
	if p.Impaired {
		penalty += penaltyImpaired
	}
	if p.Cold {
		penalty += penaltyCold
	}
	if p.Cordoned {
		penalty += penaltyCordoned
	}
	if p.Excluded {
		penalty += penaltyExcluded
	}
	return penalty
}

// ranking orders the directors of a pool by preference for one group.
type ranking struct {
	group   string
	self    Peer
	peers   []Peer
	reports PeerReports
	// apiAnswers means that the API server answered this director within the last lease duration.
	apiAnswers bool
	activeRack string
	// silent are the peers whose nodes have not answered the latest probe. No director waits for them.
	silent NodeSet
}

func (v *View) ranking() ranking {
	s := v.Self
	self := Peer{Node: s.Node, Candidacy: s.Candidacy, Held: s.Held, Rack: s.Rack}
	apiAnswers := v.Contact.answeredWithin(v.Now, v.LeaseDuration)
	return ranking{v.Group, self, v.Peers, v.PeerReports, apiAnswers, s.ActiveRack, v.Network.silentPeers(v.Now)}
}

// compare sorts the preferred director first: by penalty, then priority, then rack, then rendezvous hash.
func (r ranking) compare(a, b Peer) int {
	if order := cmp.Or(cmp.Compare(a.penalty(), b.penalty()), cmp.Compare(b.Priority, a.Priority)); order != 0 {
		return order
	}
	return cmp.Or(r.distance(a)-r.distance(b), compareHashes(r.group, a.Node, b.Node), cmp.Compare(a.Node, b.Node))
}

// distance is 0 within the active rack, which has the group's connections.
func (r ranking) distance(p Peer) int {
	if p.Rack == r.activeRack {
		return 0
	}
	return 1
}

func (r ranking) outranksSelf(p Peer) bool { return r.compare(p, r.self) < 0 }

func (r ranking) find(node string) (Peer, bool) {
	if i := slices.IndexFunc(r.peers, func(p Peer) bool { return p.Node == node }); i >= 0 {
		return r.peers[i], true
	}
	return Peer{}, false
}

// candidates returns the peers that could take over, the preferred one first. Unavailable peers
// come last, because gossip notices a failure sooner than the API server.
func (r ranking) candidates() []Peer {
	var available, unavailable []Peer
	for _, p := range r.peers {
		switch {
		case !p.Candidate || p.Node == r.self.Node:
		case r.unavailable(p):
			unavailable = append(unavailable, p)
		default:
			available = append(available, p)
		}
	}
	slices.SortFunc(available, r.compare)
	slices.SortFunc(unavailable, r.compare)
	return append(available, unavailable...)
}

// unavailable reports whether gossip shows that a peer should not be offered the group. A dead
// peer may reach the API server but not the clients. A peer that has lost a working API server
// would claim the group without the Lease, only to give it back.
func (r ranking) unavailable(p Peer) bool {
	report := r.reports.find(p.Node)
	return report.dead() || report.APIUnreachable && r.apiAnswers
}

func (r ranking) hasUnimpairedCandidate() bool {
	return slices.ContainsFunc(r.peers, func(p Peer) bool { return p.Candidate && !p.Impaired && p.Node != r.self.Node })
}

// delay returns how long this director leaves a free Lease to its named successor and to better
// candidates. The holder of an expired Lease does not count.
func (r ranking) delay(lease Lease) time.Duration {
	delay := r.delayBehind(func(p Peer) bool { return p.Candidate && p.Node != lease.Holder })
	// The previous holder has chosen that successor for a reason that the rank may not show, such as balance.
	if lease.Holder == "" && lease.Successor != "" {
		delay += successorDelay
	}
	return delay
}

// headStarts returns how much longer than delay this director waits for a better candidate that gossip shows
// alive. If the holder is dead, that candidate announces at once, and overtaking it would move the VIPs twice. If the
// Lease expires, only a candidate in the holder's rack is worth the wait, because it has the connections.
func (r ranking) headStarts(lease Lease) (dead, expired time.Duration) {
	for _, p := range r.peers {
		competes := p.Candidate && p.Node != lease.Holder && p.Node != r.self.Node && !r.silent.has(p.Node)
		if !competes || !r.outranksSelf(p) || r.unavailable(p) || !r.reports.find(p.Node).canTakeOver() {
			continue
		}
		dead = headStart
		if r.distance(p) < r.distance(r.self) {
			expired = headStart
		}
	}
	return dead, expired
}

// provisionalDelay is like delay for a provisional claim. Only peers that gossip shows alive count.
func (r ranking) provisionalDelay() time.Duration {
	return r.delayBehind(func(p Peer) bool { return r.reports.find(p.Node).canTakeOver() })
}

func (r ranking) delayBehind(competes func(Peer) bool) (delay time.Duration) {
	for _, p := range r.peers {
		if p.Node != r.self.Node && competes(p) && !r.silent.has(p.Node) && r.outranksSelf(p) {
			delay += rankDelay
		}
	}
	return delay
}

// rendezvousHash spreads the groups of a pool so that few move when a director joins or leaves
// (Thaler and Ravishankar, 1996). The highest hash wins.
func rendezvousHash(group, node string) [sha256.Size]byte {
	return sha256.Sum256([]byte(group + "\x00" + node))
}

// compareHashes is negative if node a wins the group.
func compareHashes(group, a, b string) int {
	x, y := rendezvousHash(group, a), rendezvousHash(group, b)
	return bytes.Compare(y[:], x[:])
}
