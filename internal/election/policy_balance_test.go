package election

import (
	"testing"
	"time"
)

// Director "a" decides. Its peer "b" has the same rank.
func TestBalance(t *testing.T) {
	self := func(held int, wants bool) Self {
		return Self{Node: "a", Instance: "a1", Candidacy: eligible, Local: Local{Held: held, Rebalance: wants}}
	}
	peer := func(held int) Peer { return Peer{Node: "b", Candidacy: eligible, Held: held} }
	mine := Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7, ChangedAt: at(0), RequestedBy: "b"}
	others := Lease{Known: true, Exists: true, Holder: "b", Instance: "b1", Epoch: 8, ChangedAt: at(0)}
	byC := others
	byC.RequestedBy = "c"
	holding := Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}}
	ready := Own{CandidateSince: at(-10000)}
	moved := ready
	moved.Moves.Recent = []time.Time{at(-4000), at(-3000), at(-2000), at(-1000)}
	c := Peer{Node: "c", Candidacy: eligible}
	for name, tc := range map[string]struct {
		self  Self
		peers []Peer
		lease Lease
		own   Own
		never bool
		want  Write
	}{
		"holder with two more groups releases":    {self(3, false), []Peer{peer(1)}, mine, holding, false, Release},
		"holder with one more group keeps it":     {self(2, false), []Peer{peer(1)}, mine, holding, false, None},
		"holder backs off after reclaiming":       {self(3, false), []Peer{peer(1)}, mine, Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}, Moves: MoveLimiter{ReclaimedAt: at(-1000)}}, false, None},
		"no release with preemption disabled":     {self(3, false), []Peer{peer(1)}, mine, holding, true, None},
		"no release to a non-candidate":           {self(3, false), []Peer{{Node: "b", Held: 1}}, mine, holding, false, None},
		"standby with two fewer groups requests":  {self(1, true), []Peer{peer(3)}, others, ready, false, Request},
		"no request for other groups":             {self(1, false), []Peer{peer(3)}, others, ready, false, None},
		"no request without a gain":               {self(2, true), []Peer{peer(3)}, others, ready, false, None},
		"no request with preemption disabled":     {self(1, true), []Peer{peer(3)}, others, ready, true, None},
		"no request before the preemption delay":  {self(1, true), []Peer{peer(3)}, others, Own{CandidateSince: at(-4000)}, false, None},
		"no request at the move limit":            {self(1, true), []Peer{peer(3)}, others, moved, false, None},
		"no request while a valid one is pending": {self(1, true), []Peer{peer(3), c}, byC, ready, false, None},
		"request replaces an invalid one": {
			self(1, true), []Peer{peer(3), {Node: "c", Candidacy: eligible, Held: 2}}, byC, ready, false, Request,
		},
		"no repeated request": {self(1, true), []Peer{peer(3)}, func() Lease { l := others; l.RequestedBy = "a"; return l }(), ready, false, None},
		"higher priority requests at any count": {
			Self{Node: "a", Instance: "a1", Candidacy: Candidacy{Candidate: true, Priority: 1}, Local: Local{Held: 9}},
			[]Peer{peer(1)},
			others, ready, false, Request,
		},
		"lower priority never requests": {
			self(0, true), []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}, Held: 9}}, others, ready, false, None,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := Decide(View{
				Now: at(500), LeaseDuration: 3 * time.Second, Group: "pool-1", Preemption: Preemption{Never: tc.never, Delay: 5 * time.Second},
				Self: tc.self, Peers: tc.peers, Lease: tc.lease, Contact: APIContact{Answered: at(400)}, Own: tc.own,
			})
			if got.Write != tc.want {
				t.Errorf("Write = %s, want %s", got.Write, tc.want)
			}
			if got.Write == Release && (got.Successor != "b" || got.HandoverReason != Balanced || !got.Announce) {
				t.Errorf("Decide() = %+v, want a Balanced handover to b", got)
			}
		})
	}
}
