package election

import (
	"time"
)

// This file simulates the hosts beside the directors, and a network that falls into two sides.

// neighbor is a host that is no director. It can be a reference host, and is a client of the VIPs.
type neighbor struct {
	name     string
	isRouter bool
	side     int
	// owner is the director whose announcement arrived last.
	owner *participant
}

// hears updates the neighbor entries of the hosts that receive a director's announcement.
func (m *l2Network) hears(p *participant) {
	for _, n := range m.neighbors {
		if n.side == p.host.side {
			n.owner = p
		}
	}
}

// learnReferences notes which hosts answer. Only those become reference hosts, so a process that starts
// during a partition knows only its own side.
func (n *node) learnReferences(start int) {
	n.inProcess(start, func() {
		for _, other := range n.w.network.neighbors {
			n.host.known[other.name] = n.host.known[other.name] || other.side == n.host.side
		}
		for _, other := range n.w.nodes {
			n.host.known[other.name] = n.host.known[other.name] || !other.host.down && n.w.linked(n, other)
		}
		n.w.after(time.Second, func() { n.learnReferences(start) })
	})
}

// knows reports whether a host is a reference host of this process. Without neighbors, every director is.
func (n *node) knows(host string) bool { return len(n.w.network.neighbors) == 0 || n.host.known[host] }

// probeNeighbors adds the replies of the hosts that are no directors.
func (p *participant) probeNeighbors(s *NetworkProbe) {
	for _, n := range p.w.network.neighbors {
		replies := n.side == p.host.side
		if p.knows(n.name) {
			s.HostsProbed++
		}
		if p.knows(n.name) && replies {
			s.HostsReplied++
		}
		switch {
		case !n.isRouter:
		case replies:
			s.Routers = RouterReplied
		case p.knows(n.name):
			s.Routers = RoutersSilent
		default:
			s.Routers = RoutersUnheard
		}
	}
}

const (
	// After a reboot, a process knows its peers after peersKnownAfter, and is a candidate after candidateAfter.
	peersKnownAfter = 700 * time.Millisecond
	candidateAfter  = 5 * time.Second
)

// boot starts the process of a node that has lost power: in the same pod, but without a checkpoint.
func (n *node) boot() {
	for _, p := range n.parts {
		p.restored = Restored{}
	}
	n.candidate = false
	n.peersUnknown = true
	n.startInSamePod()
	start := n.starts
	n.w.after(peersKnownAfter, func() { n.inProcess(start, func() { n.peersUnknown = false }) })
	n.w.after(candidateAfter, func() { n.inProcess(start, func() { n.candidate = true }) })
}
