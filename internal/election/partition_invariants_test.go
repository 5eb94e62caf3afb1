package election

import (
	"slices"
	"time"
)

func (c partitionCase) directorsTogether() bool { return c.separated&(1<<c.directors-1) == 0 }

// servingSide returns the side on which the VIPs must be announced: the router's. A router without any director
// has failed for all of them, and they must behave as before. Without a router, no side is better than the other.
func (c partitionCase) servingSide() (side int, ok bool) {
	switch {
	case c.directorsTogether():
		return 0, true
	case c.hasRouter:
		return c.sideOf(len(c.hostNames()) - 1), true
	default:
		return 0, false
	}
}

// holderKeepsWorking reports whether the case leaves the holder with everything that it needs.
func (c partitionCase) holderKeepsWorking() bool {
	side, ok := c.servingSide()
	reachesServer := c.sideOf(c.directors+1) == 0
	reachesAPI := c.api != apiAwayFromIt && c.api != apiUnavailable
	undisturbed := c.event == noEvent || c.target != 0
	return ok && side == 0 && reachesServer && reachesAPI && undisturbed
}

// gapBound returns the released bound for a director that loses power or its link, or else recoveryBound.
func (c partitionCase) gapBound() time.Duration {
	losesPower := c.separated == 0 && c.event == powerCut
	losesLink := c.separated == 1<<len(c.hostNames())-2 && c.event == noEvent
	switch {
	case !losesPower && !losesLink, c.api == apiSlow:
		return recoveryBound
	case c.api == apiManagement:
		return time.Second
	default:
		return 10 * time.Second
	}
}

func (r *partitionRun) serves(p *participant) bool {
	side, ok := r.servingSide()
	return ok && (!r.divided || p.host.side == side)
}

func (p *participant) isRunningCandidate() bool { return p.running && !p.paused && p.candidate }

// hasCompany reports whether a director reaches any other host. Otherwise it has no clients.
func (r *partitionRun) hasCompany(p *participant) bool {
	isNeighbor := func(n *neighbor) bool { return n.side == p.host.side }
	isPeer := func(q *participant) bool { return q != p && !q.host.down && q.host.side == p.host.side }
	return slices.ContainsFunc(r.network.neighbors, isNeighbor) || slices.ContainsFunc(r.directors, isPeer)
}

// servingState returns the announcers on the serving side, and whether that side has a running candidate.
func (r *partitionRun) servingState() (announcers []*participant, hasCandidate bool) {
	for _, p := range r.directors {
		if r.serves(p) && p.announces() {
			announcers = append(announcers, p)
		}
		hasCandidate = hasCandidate || r.serves(p) && p.isRunningCandidate() && r.hasCompany(p)
	}
	return announcers, hasCandidate
}

// observe samples the serving side until the end of the run.
func (r *partitionRun) observe() {
	announcers, hasCandidate := r.servingState()
	r.gap.observe(r.now, hasCandidate && len(announcers) == 0)
	r.overlap.observe(r.now, len(announcers) > 1)
	r.unready.observe(r.now, hasCandidate && len(announcers) == 1 && !announcers[0].candidate)
	r.after(tick, r.observe)
}

// checkDivided runs recoveryBound after the last event. epoch is the holder's before the partition.
func (r *partitionRun) checkDivided(epoch int64) {
	var activations [2]int
	for _, p := range r.directors {
		activations[p.host.side] += p.activations
	}
	if slices.Max(activations[:]) > maxActivations {
		r.failf("the sides have had %v activations", activations)
	}
	if r.gap.longest > r.gapBound() || r.overlap.longest > recoveryBound {
		r.failf("the serving side had no announcer for %s, and several for %s", r.gap.longest, r.overlap.longest)
	}
	announcers, hasCandidate := r.servingState()
	switch {
	case !hasCandidate:
	case len(announcers) != 1:
		r.failf("the serving side has %d announcers: %v", len(announcers), r.state())
	case !announcers[0].disconnected && !announcers[0].decision.Confirmed:
		r.failf("the serving side's announcer reaches the API server, but lacks the Lease: %v", r.state())
	default:
		r.checkNeighbors("during the partition", announcers[0])
	}
	r.checkNothingMoved("during the partition", epoch)
}

func (r *partitionRun) checkHealed(epoch int64) {
	if r.unready.longest > time.Second {
		r.failf("a director that was no candidate displaced one for %s", r.unready.longest)
	}
	announcers := r.groups[0].announcers()
	if len(announcers) != 1 || !announcers[0].decision.Confirmed {
		r.failf("after healing, want one announcer with the Lease: %v", r.state())
		return
	}
	r.checkNeighbors("after healing", announcers[0])
	r.checkNothingMoved("after healing", epoch)
}

func (r *partitionRun) checkNeighbors(when string, announcer *participant) {
	for i, n := range r.network.neighbors {
		// No director notices the return of a side that has none. Its hosts need the next periodic announcement.
		unnoticed := r.sideOf(r.partitionCase.directors+i) == 1 && r.directorsTogether()
		if n.side == announcer.host.side && !unnoticed && n.owner != announcer {
			r.failf("%s, %s sends to %s, although %s announces", when, n.name, n.owner.name, announcer.name)
			return
		}
	}
}

// checkNothingMoved permits a provisional claim on the other side. Its director cannot tell the partition from the
// failure of the holder, the router and the API server.
func (r *partitionRun) checkNothingMoved(when string, epoch int64) {
	if !r.holderKeepsWorking() {
		return
	}
	moved := recordOf(r.groups[0].lease).epoch != epoch
	for i, p := range r.directors {
		mayClaim := r.sideOf(i) != 0 && r.api != apiManagement && r.api != apiSlow
		moved = moved || p.activations > 0 && !mayClaim
	}
	if moved {
		r.failf("%s, the group has moved although its holder worked: %v", when, r.state())
	}
}
