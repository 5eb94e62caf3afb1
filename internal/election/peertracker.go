package election

import (
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// flapWindow is how long after a peer has recovered from a silence the next one is ignored. Such a
// peer is losing packets, so only gossip may declare it dead.
const flapWindow = 2 * time.Second

// peerTracker refines the reports of gossip. It ignores repeated silences, and marks a silent
// peer as dead once a probe has found its node down.
type peerTracker struct {
	reports PeerReports
	history map[string]peerHistory
}

type peerHistory struct {
	// lost means that the current silence counts. recoveredAt is the end of the previous one.
	lost        bool
	recoveredAt time.Time
	// confirmed is the status that a probe has confirmed.
	confirmed liveness.Status
}

// refine returns the status of a report in the light of the peer's history.
func (h *peerHistory) refine(r PeerReport) liveness.Status {
	s := r.Liveness
	if h.lost && !s.Lost() {
		h.recoveredAt = r.LastSeen
	}
	flapping := s.Lost() && s.LostAt.Before(h.recoveredAt.Add(flapWindow))
	h.lost = s.Lost() && !flapping
	switch {
	case flapping && r.dead():
		return liveness.Status{}.Died(s.DiedAt, s.Cause)
	case flapping:
		return liveness.Status{State: liveness.Alive}
	case s.Is(liveness.Silent) && s.LostAt.Equal(h.confirmed.LostAt):
		return h.confirmed
	default:
		return s
	}
}

// update replaces the reports, and drops any about self. It does not modify its argument.
func (t *peerTracker) update(self string, reports []PeerReport) {
	if t.history == nil {
		t.history = map[string]peerHistory{}
	}
	t.reports = slices.DeleteFunc(slices.Clone(reports), func(r PeerReport) bool { return r.Node == self })
	for i := range t.reports {
		r := &t.reports[i]
		h := t.history[r.Node]
		r.Liveness = h.refine(*r)
		t.history[r.Node] = h
	}
}

// recordProbe applies a probe's result. If this node is isolated, the result proves nothing.
func (t *peerTracker) recordProbe(p NetworkProbe) {
	i := slices.IndexFunc(t.reports, func(r PeerReport) bool { return r.Node == p.Node })
	if i < 0 {
		return
	}
	r, h := &t.reports[i], t.history[p.Node]
	switch {
	case p.NodeReplied, p.VIPReplied:
		h.confirmed = liveness.Status{}
	case r.Liveness.Is(liveness.Silent) && p.confirms(*r, r.Liveness.LostAt):
		r.Liveness = r.Liveness.Died(r.Liveness.LostAt, liveness.NetworkProbe)
		h.confirmed = r.Liveness
	}
	t.history[p.Node] = h
}

// merge overlays the API server's peers with the fresher state of gossip. It adds peers that only
// gossip knows while the API server is unreachable.
func (t *peerTracker) merge(peers []Peer, apiReachable bool) []Peer {
	merged := slices.Clone(peers)
	for _, r := range t.reports {
		i := slices.IndexFunc(merged, func(p Peer) bool { return p.Node == r.Node })
		switch {
		case !r.live():
		case i >= 0:
			// Gossip does not carry Held, and earlier versions do not send Excluded.
			r.Held, r.Excluded = merged[i].Held, r.Excluded || merged[i].Excluded
			merged[i] = r.Peer
		case !apiReachable:
			merged = append(merged, r.Peer)
		}
	}
	return merged
}
