package election

import (
	"slices"
	"time"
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
	// silentAt is the start of the current silence, and recoveredAt the end of the previous one.
	silentAt, recoveredAt time.Time
	// deadAt is the start of the silence that a probe confirmed.
	deadAt time.Time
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
		switch {
		case r.SilentAt.IsZero() && !h.silentAt.IsZero():
			h.silentAt, h.recoveredAt = time.Time{}, r.LastSeen
		case !h.recoveredAt.IsZero() && r.SilentAt.Before(h.recoveredAt.Add(flapWindow)):
			r.SilentAt = time.Time{}
		default:
			h.silentAt = r.SilentAt
		}
		if !r.SilentAt.Equal(h.deadAt) {
			h.deadAt = time.Time{}
		} else if r.DeadAt.IsZero() {
			r.DeadAt = h.deadAt
		}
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
		h.deadAt = time.Time{}
	case !r.SilentAt.IsZero() && p.confirms(*r, r.SilentAt):
		h.deadAt = r.SilentAt
		trackSince(&r.DeadAt, true, r.SilentAt)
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
