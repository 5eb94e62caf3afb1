package election

import "time"

const (
	// probeTTL is how long a probe's result can justify a takeover.
	probeTTL = 500 * time.Millisecond
	// Probes follow each other after fastProbeInterval for the first fastProbePeriod of a
	// suspicion, and after slowProbeInterval from then on.
	fastProbeInterval = 200 * time.Millisecond
	fastProbePeriod   = 2 * time.Second
	slowProbeInterval = time.Second
	// maxProbeGap is the longest pause after which two probes still count as consecutive.
	maxProbeGap = 2 * slowProbeInterval
	// isolationTimeout is how long all probes must go unanswered before a director is isolated.
	isolationTimeout = 500 * time.Millisecond
)

// NetworkProbe is the result of ARP requests or neighbor solicitations for a director's node, a
// VIP of the group, and reference hosts, whose replies show that this node still has a network.
// The prober must drain its socket before it reports a missing reply. Times are by the Elector's clock.
type NetworkProbe struct {
	// Node is the probed director, or this director if there was none to probe.
	Node string
	// Start is when the first request was sent, and End when the wait for replies ended.
	Start, End time.Time
	// NodeReplied means that the node's own address replied.
	NodeReplied bool
	// VIPReplied means that a peer's process replied for the VIP. The kernel of a dead director
	// does not count.
	VIPReplied bool
	// Proxied means that ARP replies for Node were ignored, because a switch may have sent them.
	Proxied bool
	// HostsProbed and HostsReplied count the reference hosts: gateways, neighbors and directors
	// other than Node that have replied in the past.
	HostsProbed, HostsReplied int
	// SilentPeers are the directors among them that did not reply, although another host did.
	SilentPeers NodeSet
	Routers     Routers
}

// isolated reports whether nothing replied, which means that this node has lost the network.
func (p NetworkProbe) isolated() bool {
	return p.HostsProbed > 0 && p.HostsReplied == 0 && !p.NodeReplied && !p.VIPReplied
}

// nodeDown reports whether neither the node nor the VIP replied, and this node is not isolated.
func (p NetworkProbe) nodeDown() bool { return !p.NodeReplied && !p.VIPReplied && !p.isolated() }

// confirms reports whether the probe found a peer down that gossip lost at lostAt. The probe may have
// started while the peer was only overdue.
func (p NetworkProbe) confirms(r PeerReport, lostAt time.Time) bool {
	overlaps := r.Claim.Epoch > 0 && p.Start.After(r.LastSeen) && !p.End.Before(lostAt)
	return p.Node == r.Node && p.nodeDown() && (p.Start.After(lostAt) || overlaps)
}

// Network accumulates the results of consecutive probes of the L2 network.
type Network struct {
	// Probe is the latest result.
	Probe   NetworkProbe
	Silence Silence
	// ConnectedAt is when a router or the probed director last replied.
	ConnectedAt time.Time
}

// Silence records since when consecutive probes went unanswered. A zero time means that the
// condition did not hold for the latest probe.
type Silence struct {
	// NodeSince is the end of the first probe that found Node down.
	Node      string
	NodeSince time.Time
	// VIPSince is the start of the first probe in which no process replied for the VIP.
	VIPSince time.Time
	// IsolatedSince is the start of the first probe in which nothing replied.
	IsolatedSince time.Time
	// RoutersSince is the start of the first probe in which no router replied, and RouterReachedSince the
	// end of the first one in which a router did.
	RoutersSince, RouterReachedSince time.Time
}

// record adds a result and reports whether it was used. A probe that started before the process last
// paused needs a reply, because the whole node may have paused, and its requests must be recent.
func (n *Network) record(p NetworkProbe, pausedAt time.Time) bool {
	answered := p.HostsReplied > 0 || p.NodeReplied
	outlastsPause := answered && p.End.Sub(p.Start) < probeTTL
	meaningful := outlastsPause || p.Start.After(pausedAt)
	if !p.Start.After(n.Probe.Start) || !meaningful {
		return false
	}
	s := &n.Silence
	// Nothing is known about the time between two distant probes, so a silence must not be counted across it.
	if p.Start.Sub(n.Probe.End) > maxProbeGap {
		*s = Silence{}
	}
	if n.Probe.isolated() && !p.isolated() {
		s.VIPSince = time.Time{} // The silence so far was this director's own fault.
	}
	if s.Node != p.Node {
		s.Node, s.NodeSince = p.Node, time.Time{}
	}
	trackSince(&s.NodeSince, p.nodeDown(), p.End)
	trackSince(&s.VIPSince, !p.VIPReplied, p.Start)
	trackSince(&s.IsolatedSince, p.isolated(), p.Start)
	trackSince(&s.RoutersSince, p.missesRouters(), p.Start)
	trackSince(&s.RouterReachedSince, p.Routers == RouterReplied, p.End)
	if p.NodeReplied || p.Routers == RouterReplied {
		n.ConnectedAt = p.End
	}
	n.Probe = p
	return true
}

// recordGossip ends isolation if a peer's message arrived after the latest probe started.
func (n *Network) recordGossip(receivedAt time.Time) {
	if receivedAt.After(n.Probe.Start) {
		n.Silence.IsolatedSince = time.Time{}
	}
}

func (n *Network) current(now time.Time) bool { return now.Before(n.Probe.End.Add(maxProbeGap)) }

// isolated reports whether nothing has replied to this director for isolationTimeout.
func (n *Network) isolated(now time.Time) bool {
	since := n.Silence.IsolatedSince
	return !since.IsZero() && n.Probe.End.Sub(since) >= isolationTimeout && n.current(now)
}

// downSince returns since when probes confirm that a node, which gossip lost at lostAt, is down.
// It returns zero unless the latest probe is fresh and confirms the loss.
func (n *Network) downSince(now time.Time, r PeerReport, lostAt time.Time) time.Time {
	p, s := n.Probe, n.Silence
	fresh := now.Before(p.End.Add(probeTTL))
	if !p.confirms(r, lostAt) || !fresh || s.Node != r.Node || s.NodeSince.IsZero() {
		return time.Time{}
	}
	return later(s.NodeSince, lostAt)
}

// silentPeers returns the directors that went down together with the probed node, by a fresh probe.
func (n *Network) silentPeers(now time.Time) NodeSet {
	if n.Probe.nodeDown() && now.Before(n.Probe.End.Add(probeTTL)) {
		return n.Probe.SilentPeers
	}
	return ""
}

// probeDue reports whether to probe a node that has been suspect since the given time.
func (n *Network) probeDue(now time.Time, node string, since time.Time) bool {
	interval := fastProbeInterval
	if took := n.Probe.End.Sub(n.Probe.Start); n.Probe.NodeReplied && took > 0 {
		// A kernel can outlive its director by moments. Short heartbeats have short probes, and need the next one sooner.
		interval = min(interval, 2*took)
	}
	if now.Sub(since) > fastProbePeriod {
		interval = slowProbeInterval
	}
	return n.Probe.Node != node || !n.Probe.Start.After(since) || !now.Before(n.Probe.End.Add(interval))
}
