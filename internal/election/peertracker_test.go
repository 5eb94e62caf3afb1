package election

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// Gossip has fresher candidacy than the API server, but the group counts come from the Leases.
func TestPeerTrackerMergeKeepsHeld(t *testing.T) {
	peers := peerTracker{reports: []PeerReport{{Peer: Peer{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 7}}, LastSeen: at(0)}}}
	if got, want := peers.merge([]Peer{{Node: "b", Held: 3}}, true)[0], (Peer{
		Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 7}, Held: 3,
	}); got != want {
		t.Errorf("merge() = %+v, want %+v", got, want)
	}
}

// A silent peer is dead once a probe confirms it, until it gossips or replies again.
func TestProbeConfirmsSilentPeerDead(t *testing.T) {
	silent := NetworkProbe{Node: "b", Start: at(201), End: at(301), HostsProbed: 1, HostsReplied: 1}
	reports := func(silentAt, deadAt time.Time) []PeerReport {
		r := PeerReport{Peer: Peer{Node: "b"}, LastSeen: at(50)}
		if !silentAt.IsZero() {
			r.Liveness = liveness.SilentSince(silentAt)
		}
		if !deadAt.IsZero() {
			r.Liveness = r.Liveness.Died(deadAt, liveness.GossipProbes)
		}
		return []PeerReport{r}
	}
	cases := map[string]struct {
		probe func(s *NetworkProbe)
		next  func(b *tracker)
		want  time.Time
	}{
		"neither node nor VIP replies": {func(*NetworkProbe) {}, func(*tracker) {}, at(200)},
		"its node replies":             {func(s *NetworkProbe) { s.NodeReplied = true }, func(*tracker) {}, time.Time{}},
		"its process replies":          {func(s *NetworkProbe) { s.VIPReplied = true }, func(*tracker) {}, time.Time{}},
		"no host replies":              {func(s *NetworkProbe) { s.HostsReplied = 0 }, func(*tracker) {}, time.Time{}},
		"confirmed, then this node is isolated": {func(*NetworkProbe) {}, func(b *tracker) {
			b.own.Stalls.DecidedAt = at(590)
			b.onNetworkProbe(at(600), NetworkProbe{Node: "b", Start: at(500), End: at(600), HostsProbed: 1})
			b.onGossip(at(600), reports(at(200), time.Time{}))
		}, at(200)},
		"another node was probed":   {func(s *NetworkProbe) { s.Node = "c" }, func(*tracker) {}, time.Time{}},
		"probed before the silence": {func(s *NetworkProbe) { s.Start = at(200) }, func(*tracker) {}, time.Time{}},
		"it stays silent":           {func(*NetworkProbe) {}, func(b *tracker) { b.onGossip(at(400), reports(at(200), time.Time{})) }, at(200)},
		"it gossips again":          {func(*NetworkProbe) {}, func(b *tracker) { b.onGossip(at(400), reports(time.Time{}, time.Time{})) }, time.Time{}},
		"it gossips and falls silent again": {func(*NetworkProbe) {}, func(b *tracker) {
			b.onGossip(at(400), reports(time.Time{}, time.Time{}))
			b.onGossip(at(600), reports(at(600), time.Time{}))
		}, time.Time{}},
		"gossip declares it dead": {func(*NetworkProbe) {}, func(b *tracker) { b.onGossip(at(400), reports(at(200), at(400))) }, at(400)},
		"its node replies again": {func(*NetworkProbe) {}, func(b *tracker) {
			b.own.Stalls.DecidedAt = at(590)
			b.onNetworkProbe(at(600), NetworkProbe{Node: "b", Start: at(500), End: at(600), NodeReplied: true, HostsProbed: 1, HostsReplied: 1})
			b.onGossip(at(600), reports(at(200), time.Time{}))
		}, time.Time{}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b := tracker{self: Self{Node: "a"}, duration: duration, own: Own{Stalls: liveness.Stalls{DecidedAt: at(300)}}}
			b.onGossip(at(200), reports(at(200), time.Time{}))
			s := silent
			tc.probe(&s)
			b.onNetworkProbe(at(301), s)
			tc.next(&b)
			if got := b.gossip.reports[0].Liveness.DiedAt; !got.Equal(tc.want) {
				t.Errorf("dead since %s, want %s", got, tc.want)
			}
		})
	}
}

func diedAt(at time.Time) liveness.Status { return liveness.Status{}.Died(at, liveness.GossipProbes) }
