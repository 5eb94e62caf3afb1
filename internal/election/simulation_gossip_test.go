package election

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// This file simulates the L2 network and gossip. When a process crashes, its node keeps replying
// for its own address.

const (
	// gossipInterval is the time between a director's messages. A peer is silent after silentAfter,
	// and dead after deathAfter plus up to a quarter.
	gossipInterval = 50 * time.Millisecond
	silentAfter    = 3 * gossipInterval
	deathAfter     = 400 * time.Millisecond
	// probeTime is the duration of a network probe.
	probeTime = 60 * time.Millisecond
)

// l2Network connects the directors.
type l2Network struct {
	// gossipEnabled turns gossip on. blocked simulates a firewall, and loss is the share of lost
	// messages.
	gossipEnabled, blocked bool
	loss                   float64
	// noGateway means that the directors are the only hosts on the network.
	noGateway bool
	// deadReferences counts further reference hosts, which have stopped answering.
	deadReferences int
	// neighbors are further hosts, for a simulation with sides.
	neighbors []*neighbor
	// gossipCuts holds pairs that cannot exchange gossip, and linkCuts pairs that cannot exchange
	// any frame.
	gossipCuts, linkCuts map[[2]string]bool
	// earlyTakeovers counts the decisions to take a dead holder's Lease.
	earlyTakeovers int
}

func (m *l2Network) heal() { m.blocked, m.loss, m.gossipCuts, m.linkCuts = false, 0, nil, nil }

func pair(a, b *node) [2]string { return [2]string{min(a.name, b.name), max(a.name, b.name)} }

// partition cuts the link between two directors, or only their gossip.
func (m *l2Network) partition(a, b *node, gossipOnly bool) {
	of := &m.linkCuts
	if gossipOnly {
		of = &m.gossipCuts
	}
	if *of == nil {
		*of = map[[2]string]bool{}
	}
	(*of)[pair(a, b)] = true
}

// host is a node's state on the L2 network.
type host struct {
	// unplugged means that the link is up but reaches no host. down means that the node is off.
	unplugged, down bool
	// pausedAt and resumedAt delimit the last stall of the process.
	pausedAt, resumedAt time.Time
	records             map[*node]*record
	// side is the part of a divided network, and known holds the reference hosts by name.
	side  int
	known map[string]bool
	// losesProbes drops the probes between this director and the others.
	losesProbes bool
	// obsoleteRoute means that the node's only next hop does not exist.
	obsoleteRoute bool
	retractions   int
}

// record is the last gossip message from a peer.
type record struct {
	at, dead    time.Time
	limit       time.Duration
	peer        Peer
	api         bool
	claims      []Claim
	retractions int
}

// reset initializes the state for a new process.
func (l *host) reset() {
	l.down, l.records, l.pausedAt, l.resumedAt = false, map[*node]*record{}, time.Time{}, time.Time{}
	l.known = map[string]bool{}
	l.retractions = 0
}

// enableGossip starts gossip in a new world.
func (w *world) enableGossip() {
	w.network.gossipEnabled = true
	for _, n := range w.nodes {
		n.sendGossip(n.starts)
		n.learnReferences(n.starts)
	}
}

// linked reports whether two directors can exchange frames.
func (w *world) linked(a, b *node) bool {
	return a.host.side == b.host.side && !a.host.unplugged && !b.host.unplugged && !w.network.linkCuts[pair(a, b)]
}

// sendGossip sends the process's state to all peers periodically.
func (n *node) sendGossip(start int) {
	w := n.w
	n.inProcess(start, func() {
		for _, m := range w.nodes {
			if m == n || n.peersUnknown || m.peersUnknown || !w.linked(n, m) || w.network.blocked || w.network.gossipCuts[pair(n, m)] || w.rand.Float64() < w.network.loss {
				continue
			}
			sent, listener := n.record(), m.starts
			w.after(time.Millisecond+time.Duration(w.rand.IntN(10))*time.Millisecond, func() {
				m.inProcess(listener, func() {
					sent.at = w.now
					m.receive(n, sent)
				})
			})
		}
		w.after(gossipInterval, func() { n.sendGossip(start) })
	})
}

// receive stores a peer's message. After a retraction, the active director announces again.
func (n *node) receive(from *node, message *record) {
	before := n.host.records[from]
	n.host.records[from] = message
	if message.retractions > 0 && (before == nil || before.retractions != message.retractions) {
		for _, p := range n.parts {
			p.startAnnouncing(n.starts)
		}
	}
}

func (n *node) record() *record {
	r := &record{limit: deathAfter + time.Duration(n.w.rand.Float64()*float64(deathAfter/4)), api: true, peer: Peer{
		Node: n.name, Candidacy: Candidacy{
			Candidate: n.candidate && !n.unfit, Impaired: n.impaired, Cordoned: n.cordoned,
			Priority: n.priority, Excluded: n.excluded,
		},
	}}
	r.retractions = n.host.retractions
	for _, p := range n.parts {
		r.claims = append(r.claims, p.tracker.claim)
		r.api = r.api && p.tracker.contact.Reachable()
	}
	return r
}

// sendLeave sends the final message of a process that terminates gracefully.
func (n *node) sendLeave() {
	for _, m := range n.w.nodes {
		if n.terminating && n.w.linked(n, m) && !n.w.network.blocked {
			delete(m.host.records, n)
		}
	}
}

// crashNode stops the process and its node.
func (n *node) crashNode() {
	n.crash()
	n.host.down = true
}

// receiveGossip passes the peers' reports to the tracker.
func (p *participant) receiveGossip() {
	w := p.w
	if !w.network.gossipEnabled || p.peersUnknown {
		return
	}
	var reports []PeerReport
	for _, m := range w.nodes {
		r := p.host.records[m]
		switch {
		case m == p.node:
			continue
		case r == nil:
			reports = append(reports, PeerReport{Peer: Peer{Node: m.name}})
			continue
		case r.dead.IsZero() && w.now.Sub(r.at) > r.limit:
			r.dead = w.now
		}
		report := PeerReport{Peer: r.peer, LastSeen: r.at, APIReachable: r.api, APIUnreachable: !r.api}
		if at := r.at.Add(silentAfter); !w.now.Before(at) {
			report.Liveness = liveness.SilentSince(at)
		} else if !w.now.Before(at.Add(-probeTime)) {
			report.Liveness.State = liveness.Overdue
		}
		if !r.dead.IsZero() {
			report.Liveness = report.Liveness.Died(r.dead, liveness.GossipProbes)
		}
		for i, g := range w.groups {
			if g == p.group {
				report.Claim = r.claims[i]
			}
		}
		reports = append(reports, report)
	}
	p.tracker.onGossip(w.now, reports)
}

// probeNetwork runs the probe that the decision requests.
func (p *participant) probeNetwork(d Decision) {
	w := p.w
	if d.Write == Acquire && d.Reason == HolderDead {
		w.network.earlyTakeovers++
	}
	if d.Probe == "" || p.probing {
		return
	}
	p.probing = true
	begun, start := w.now, p.starts
	w.after(probeTime, func() {
		p.inProcess(start, func() {
			p.probing = false
			s := NetworkProbe{Node: d.Probe, Start: begun, End: w.now}
			p.fillReplies(&s)
			stalled := p.host.pausedAt.After(begun) && p.host.resumedAt.Sub(p.host.pausedAt) > MaxDecisionAge
			if stalled && w.now.Sub(begun) >= probeTTL {
				// The replies are outdated, so assume the most misleading ones.
				s = NetworkProbe{Node: s.Node, Start: s.Start, End: s.End, HostsProbed: 1, HostsReplied: 1}
			}
			p.tracker.onNetworkProbe(w.now, s)
			p.decide()
		})
	})
}

// fillReplies sets the probe's results from the state of the network.
func (p *participant) fillReplies(s *NetworkProbe) {
	w := p.w
	var silent []string
	s.HostsProbed = w.network.deadReferences
	if !w.network.noGateway {
		s.HostsProbed++
		s.Routers = RoutersSilent
		if !p.host.unplugged {
			s.HostsReplied++
			s.Routers = RouterReplied
		}
	}
	p.probeNeighbors(s)
	if p.host.obsoleteRoute {
		s.Routers = RoutersUnheard
	}
	for i, m := range w.nodes {
		if m == p.node {
			continue
		}
		reachable := !m.host.down && w.linked(p.node, m) && !m.host.losesProbes && !p.host.losesProbes
		if m.name == s.Node {
			s.NodeReplied = reachable
		} else if p.knows(m.name) {
			s.HostsProbed++
			if reachable {
				s.HostsReplied++
			} else {
				silent = append(silent, m.name)
			}
		}
		for _, q := range p.group.parts {
			s.VIPReplied = s.VIPReplied || w.nodes[i] == q.node && reachable && q.announces()
		}
	}
	if s.HostsReplied > 0 {
		s.SilentPeers = NewNodeSet(silent)
	}
}
