package election

import (
	"math"
	"slices"
	"time"
)

// This is what a belief learns from gossip and from segment probes.

// gossip takes in what gossip tells.
func (b *belief) gossip(now time.Time, peerReports []PeerReport) {
	b.wake(now)
	if b.lost == nil {
		b.lost, b.moods = map[string]time.Time{}, map[string]mood{}
	}
	b.peerReports = slices.Clone(peerReports)
	for i := range b.peerReports {
		b.excuse(&b.peerReports[i])
		b.lose(&b.peerReports[i])
	}
	for _, w := range peerReports {
		// A number that cannot be exceeded must not stop the counting.
		if w.Node != b.self.Node && w.Claim.Epoch < math.MaxInt64/2 {
			b.own.Heard = max(b.own.Heard, w.Claim.Epoch)
		}
		if w.live() && w.HeardAt.After(b.segmentProbe.Begun) {
			b.own.Silence.Isolated = time.Time{}
		}
	}
}

// excuseFor is how long after a silence another one says little.
const excuseFor = 2 * time.Second

// mood is how a director was last heard.
type mood struct {
	// silentAt is since when it was silent, zero if it was heard; back when it was
	// last heard again.
	silentAt, back time.Time
}

// lose takes a peer for dead that gossip says is silent, and of whom the segment
// was found to say the same, as long as it is not heard.
func (b *belief) lose(w *PeerReport) {
	at, lost := b.lost[w.Node]
	switch {
	case !lost:
	case !w.SilentAt.Equal(at):
		delete(b.lost, w.Node)
	case w.DeadAt.IsZero():
		w.DeadAt = at
	}
}

// excuse passes over the silence of one that was heard again after another silence a
// while ago: its packets get lost now and then. Then it takes a death by gossip.
func (b *belief) excuse(w *PeerReport) {
	m := b.moods[w.Node]
	switch {
	case w.SilentAt.IsZero():
		if !m.silentAt.IsZero() {
			m.back = w.HeardAt
		}
	case !m.back.IsZero() && w.SilentAt.Before(m.back.Add(excuseFor)):
		w.SilentAt = time.Time{}
		return
	}
	m.silentAt = w.SilentAt
	b.moods[w.Node] = m
}

// sought takes in how the segment answered for a peer that is silent.
func (b *belief) sought(w *PeerReport, s SegmentProbe) {
	switch {
	case s.Machine, s.VIP:
		delete(b.lost, w.Node)
	case s.isolated():
		// It is this machine that is cut off, which says nothing of the other.
	case !w.SilentAt.IsZero() && s.Begun.After(w.SilentAt):
		b.lost[w.Node] = w.SilentAt
		b.lose(w)
	}
}

// sounded takes in how the segment answered. What was asked before the process
// last stood still says nothing: the answers may have come while nobody listened.
func (b *belief) sounded(now time.Time, s SegmentProbe) {
	b.wake(now)
	if !s.Begun.After(b.segmentProbe.Begun) || !s.Begun.After(b.pausedAt) {
		return
	}
	row := &b.own.Silence
	if s.Begun.Sub(b.segmentProbe.Ended) > silenceGap {
		*row = Silence{}
	}
	if row.Node != s.Node {
		row.Node, row.Machine = s.Node, time.Time{}
	}
	note(&row.Machine, s.silent(), s.Ended)
	note(&row.VIP, !s.VIP, s.Begun)
	note(&row.Isolated, s.isolated(), s.Begun)
	if s.VIP && b.own.Announcing {
		b.heard(now, s.Ended)
	} else if s.Begun.After(b.own.ContestedSince) {
		b.own.ContestedSince = time.Time{}
	}
	b.segmentProbe = s
	for i := range b.peerReports {
		if w := &b.peerReports[i]; w.Node == s.Node {
			b.sought(w, s)
		}
	}
}

// note keeps since when something lasts.
func note(since *time.Time, lasts bool, at time.Time) {
	switch {
	case !lasts:
		*since = time.Time{}
	case since.IsZero():
		*since = at
	}
}

// electorate is the peers as the API server has them. Of those that gossip hears
// it knows better how they stand, though not what they hold; and while the API server
// does not answer, whether they are there at all.
func (b *belief) electorate() []Peer {
	if len(b.peerReports) == 0 {
		return b.peers
	}
	all := slices.Clone(b.peers)
	for _, w := range b.peerReports {
		i := slices.IndexFunc(all, func(p Peer) bool { return p.Node == w.Node })
		switch {
		case !w.live() || w.Node == b.self.Node:
		case i >= 0:
			// Earlier versions do not gossip Excluded.
			w.Held, w.Excluded = all[i].Held, w.Excluded || all[i].Excluded
			all[i] = w.Peer
		case !b.contact.Reachable():
			all = append(all, w.Peer)
		}
	}
	return all
}

// claims notes by which claim the director announces from now on.
func (b *belief) claims(now time.Time, c Claim, d Decision) {
	b.claim = c
	own := &b.own
	own.Claimed = c.Epoch
	switch {
	case !d.Announce || d.Confirmed:
		own.Provisional, own.ProvisionalSince, own.ContestedSince = 0, time.Time{}, time.Time{}
	case d.Reason == Provisional && own.Provisional == 0:
		own.Provisional, own.ProvisionalSince = d.Epoch, now
		own.Epoch = max(own.Epoch, d.Epoch)
	}
}
