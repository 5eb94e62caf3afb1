package election

import (
	"slices"
	"time"
)

// Routers is what a probe found out about the routers on the L2 network.
type Routers uint8

const (
	// NoRouter means that no route of the node leads through a router on this network.
	NoRouter Routers = iota
	// RoutersUnheard means that no router has ever replied to this process. The route may be obsolete.
	RoutersUnheard
	// RoutersSilent means that no router replied, although one has before.
	RoutersSilent
	// RouterReplied means that at least one router replied.
	RouterReplied
)

const (
	// routerLossTimeout is how long a holder's routers must be silent before it reports that.
	routerLossTimeout = time.Second
	// routerReturnTime is how long a holder may need to notice a router that has returned for all directors.
	routerReturnTime = 2 * slowProbeInterval
)

// missesRouters reports whether the node has routers, and none replied. If none ever has, and the probed director
// replies, the likely cause is an obsolete route and not a partition.
func (p NetworkProbe) missesRouters() bool {
	startedBehindPartition := p.Routers == RoutersUnheard && !p.NodeReplied
	return p.Routers == RoutersSilent || startedBehindPartition
}

// lostRouters reports whether this director may be on the wrong side of a partition: gossip has lost a candidate,
// and the routers do not reply. Other reference hosts prove nothing, because a switch can cut them off together
// with this director.
func (v *View) lostRouters() bool {
	n := &v.Network
	since := n.Silence.RoutersSince
	lasts := !since.IsZero() && n.Probe.End.Sub(since) >= routerLossTimeout
	node, _ := v.unreachedCandidate()
	return node != "" && lasts && n.current(v.Now)
}

// unreachedCandidate returns a candidate that gossip does not reach, and since when, if that is known.
func (v *View) unreachedCandidate() (node string, since time.Time) {
	candidates := v.ranking().candidates()
	node, since = v.detector().lastDead(candidates)
	if node != "" {
		return node, since
	}
	neverHeard := func(p Peer) bool {
		r := v.PeerReports.find(p.Node)
		return r.Node != "" && r.LastSeen.IsZero()
	}
	if i := slices.IndexFunc(candidates, neverHeard); i >= 0 {
		return candidates[i].Node, time.Time{}
	}
	return "", time.Time{}
}

// holderMayBeCutOff reports whether the holder has lost its routers, and gossip does not reach it.
func (v *View) holderMayBeCutOff() bool {
	return v.Lease.RoutersLost && v.Lease.namesOther(v.Self.Node) && !v.PeerReports.find(v.Lease.Holder).live()
}

// holderIsCutOff reports whether this director has a router that the holder lacks. That takes a renewal which
// the holder has sent after it would have noticed the same router.
func (v *View) holderIsCutOff() bool {
	since := v.Network.Silence.RouterReachedSince
	reachesRouter := !since.IsZero() && v.Network.current(v.Now)
	inFlight := v.Lease.durationOr(v.LeaseDuration) / 3
	return v.holderMayBeCutOff() && reachesRouter && v.Lease.ChangedAt.After(since.Add(routerReturnTime+inFlight))
}

// knowsItIsCutOff reports whether this standby has lost its routers and the holder, and has since seen renewals in which
// the holder still had a router. That remains the best evidence if the API server fails too.
func (f failureDetector) knowsItIsCutOff() bool {
	if node, _ := f.lastActive(); node != f.lease.Holder {
		return false // The renewals say nothing about a successor.
	}
	holder := f.reports.find(f.lease.Holder).Liveness
	// A holder that had lost the routers too would have said so in a renewal by then. Only a later renewal without the
	// annotation shows that the routers are on its side.
	timeToReport := routerLossTimeout + routerReturnTime + f.duration
	// Blocked gossip loses the holder long before its node stops replying.
	cutOffAt := later(holder.LostAt, f.network.ConnectedAt)
	renewedSince := holder.Lost() && f.lease.ChangedAt.After(cutOffAt.Add(timeToReport))
	return renewedSince && !f.lease.RoutersLost && f.network.Probe.Routers == RoutersSilent && !f.network.Probe.NodeReplied
}
