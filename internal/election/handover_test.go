package election

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// Director "a" decides. Its peers are "b" and "c".
func TestHandover(t *testing.T) {
	self := func(change func(*Self)) Self {
		s := Self{Node: "a", Instance: "a1", Candidacy: eligible}
		if change != nil {
			change(&s)
		}
		return s
	}
	peer := func(node string, priority int32) Peer {
		return Peer{Node: node, Candidacy: Candidacy{Candidate: true, Priority: priority}}
	}
	mine := Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7, ChangedAt: at(0)}
	requestedBy := func(by string) Lease { l := mine; l.RequestedBy = by; return l }
	others := Lease{Known: true, Exists: true, Holder: "b", Instance: "b1", Epoch: 8, ChangedAt: at(0)}
	vacant := func(successor string) Lease {
		return Lease{Known: true, Exists: true, Epoch: 7, ChangedAt: at(0), Successor: successor}
	}
	holding := Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}}
	yielding := Own{Announcing: true, Handover: HandoverProgress{StartedAt: at(0), ReleasedAt: at(0), Tried: []string{"b"}, Reason: Unfit}}
	taken := yielding
	taken.Handover.TakenAt = at(100)
	confirmed := Decision{Announce: true, Confirmed: true, Epoch: 7, NextAt: at(1000), Reason: Holding}
	release := func(to string, why Reason) Decision {
		d := confirmed
		d.Write, d.Successor, d.HandoverReason = Release, to, why
		return d
	}
	impaired := func(s *Self) { s.Impaired = true }
	impairedSince := func(since int) Own { o := holding; o.Moves.ImpairedSince = at(since); return o }
	until := func(next int) Decision { d := confirmed; d.NextAt = at(next); return d }
	unfit, cordoned, leaving := func(s *Self) { s.Unfit = true }, func(s *Self) { s.Cordoned = true }, func(s *Self) { s.Terminating = true }
	outage := APIContact{Answered: at(0), Failed: at(9900)}

	cases := map[string]struct {
		now         int
		self        Self
		peers       []Peer
		lease       Lease
		contact     APIContact
		own         Own
		never       bool
		announcedAt int
		want        Decision
	}{
		"terminating holder names the best peer and keeps announcing": {
			now: 500, self: self(leaving), peers: []Peer{peer("b", 0), peer("c", 1)}, lease: mine, own: holding,
			want: release("c", Leaving),
		},
		"unfit holder hands over": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: mine, own: holding, want: release("b", Unfit),
		},
		"unfit holder stays without a candidate": {
			now: 500, self: self(unfit), peers: []Peer{{Node: "b"}}, lease: mine, own: holding, want: confirmed,
		},
		"cordoned holder hands over": {
			now: 500, self: self(cordoned), peers: []Peer{peer("b", 0)}, lease: mine, own: holding, want: release("b", Cordoned),
		},
		"cordoned holder stays if all are cordoned": {
			now: 500, self: self(cordoned), peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Cordoned: true}}},
			lease: mine, own: holding, want: confirmed,
		},
		"impaired holder hands over to an unimpaired peer": {
			now: 500, self: self(impaired),
			peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Impaired: true, Priority: 9}}, peer("c", 0)}, lease: mine,
			own: impairedSince(-4500), want: release("c", Impaired),
		},
		"impaired holder waits for the grace period": {
			now: 499, self: self(impaired), peers: []Peer{peer("c", 0)}, lease: mine, own: impairedSince(-4500), want: until(500),
		},
		"impaired holder stays if all are impaired": {
			now: 500, self: self(impaired),
			peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Impaired: true, Priority: 9}}}, lease: mine,
			own: holding, want: confirmed,
		},
		"impaired holder stays without a candidate": {
			now: 500, self: self(impaired), peers: []Peer{{Node: "b"}}, lease: mine, own: holding, want: confirmed,
		},
		"impaired holder stays at the move limit": {
			now: 500, self: self(impaired), peers: []Peer{peer("b", 0)}, lease: mine,
			own: Own{
				Announcing: true, Renewal: Renewal{SentAt: at(0)}, Moves: MoveLimiter{ImpairedSince: at(-9000), Recent: []time.Time{at(-179_400), at(-80_000), at(-60_000), at(0)}},
			},
			want: until(600),
		},
		"cordoned holder does not hand over to an impaired peer": {
			now: 500, self: self(cordoned), peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Impaired: true}}},
			lease: mine, own: holding, want: confirmed,
		},
		"impaired holder hands over to a cordoned peer": {
			now: 500, self: self(impaired), peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Cordoned: true}}}, lease: mine,
			own: impairedSince(-4500), want: release("b", Impaired),
		},
		"terminating holder falls back to an impaired peer": {
			now: 500, self: self(leaving), peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Impaired: true}}},
			lease: mine, own: holding,
			want: release("b", Leaving),
		},
		"impaired peer does not preempt an unimpaired holder": {
			now: 500, self: self(nil), peers: []Peer{{Node: "c", Candidacy: Candidacy{Candidate: true, Impaired: true, Priority: 1}}},
			lease: requestedBy("c"), own: holding, want: confirmed,
		},
		"priority decides between impaired directors": {
			now: 500, self: self(impaired), peers: []Peer{{Node: "c", Candidacy: Candidacy{Candidate: true, Impaired: true, Priority: 1}}},
			lease: requestedBy("c"), own: holding,
			want: release("c", Preempted),
		},
		"impaired director ranks last": {
			now: 0, self: self(impaired), peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Cordoned: true}}, peer("c", -1)},
			lease: vacant(""),
			want:  Decision{Epoch: 7, NextAt: at(200), Reason: Vacant},
		},
		"impaired director does not request": {
			now: 2000, self: self(func(s *Self) { s.Priority, s.Impaired = 1, true }), peers: []Peer{peer("b", 0)}, lease: others,
			own: Own{CandidateSince: at(-3000)}, want: Decision{Epoch: 8, NextAt: at(3000), Reason: HeldByOther},
		},
		"holder grants the request of a higher priority": {
			now: 500, self: self(nil), peers: []Peer{peer("b", 0), peer("c", 1)}, lease: requestedBy("c"), own: holding, want: release("c", Preempted),
		},
		"holder ignores the request of an equal": {
			now: 500, self: self(nil), peers: []Peer{peer("c", 0)}, lease: requestedBy("c"), own: holding, want: confirmed,
		},
		"holder ignores a request with preemption disabled": {
			now: 500, self: self(nil), peers: []Peer{peer("c", 1)}, lease: requestedBy("c"), own: holding, never: true, want: confirmed,
		},
		"holder ignores the request of an unknown peer": {
			now: 500, self: self(nil), peers: []Peer{peer("b", 0)}, lease: requestedBy("c"), own: holding, want: confirmed,
		},
		"successor announces before the release is answered": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: mine, announcedAt: 400,
			own:  Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}, Handover: HandoverProgress{PendingAt: at(300)}},
			want: Decision{Epoch: 7, Reason: Unfit},
		},
		"successor announces after the reason has gone": {
			now: 500, self: self(nil), peers: []Peer{peer("b", 0)}, lease: mine, announcedAt: 400,
			own:  Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}, Handover: HandoverProgress{PendingAt: at(300), Reason: Cordoned}},
			want: Decision{Epoch: 7, Reason: Cordoned},
		},
		"announces after the release": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Epoch: 7, NextAt: at(2000), Reason: Unfit},
		},
		"stops when the successor announces": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: vacant("b"), own: yielding, announcedAt: 499,
			want: Decision{Epoch: 7, Reason: Unfit},
		},
		"ignores announcements from before the release": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: vacant("b"), own: yielding, announcedAt: -100,
			want: Decision{Announce: true, Epoch: 7, NextAt: at(2000), Reason: Unfit},
		},
		"announces within HandoverLimit if the successor is not seen": {
			now: 599, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: others, own: taken,
			want: Decision{Announce: true, Epoch: 8, NextAt: at(600), Reason: Unfit},
		},
		"stops at HandoverLimit": {
			now: 600, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: others, own: taken,
			want: Decision{Epoch: 8, Reason: Unfit},
		},
		"names the next successor after two seconds": {
			now: 2000, self: self(unfit), peers: []Peer{peer("b", 1), peer("c", 0)}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Write: Release, Successor: "c", HandoverReason: Unfit, Epoch: 7, Reason: Unfit},
		},
		"reclaims when no successor is left": {
			now: 2000, self: self(cordoned), peers: []Peer{peer("b", 1)}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Write: Acquire, Epoch: 8, Reason: Reclaiming},
		},
		"unfit director leaves the Lease to a slow successor": {
			now: 60_000, self: self(unfit), peers: []Peer{peer("b", 1)}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Epoch: 7, Reason: Unfit},
		},
		"unfit director reclaims without a candidate": {
			now: 2000, self: self(unfit), peers: []Peer{{Node: "b"}}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Write: Acquire, Epoch: 8, Reason: Reclaiming},
		},
		"recovered director reclaims": {
			now: 60_000, self: self(nil), peers: []Peer{peer("b", 1)}, lease: vacant("b"), own: yielding,
			want: Decision{Announce: true, Write: Acquire, Epoch: 8, Reason: Reclaiming},
		},
		"terminating director stops when no successor is left": {
			now: 2000, self: self(leaving), peers: []Peer{peer("b", 1)}, lease: vacant("b"), own: yielding,
			want: Decision{Epoch: 7, Reason: Leaving},
		},
		"backs off after reclaiming": {
			now: 500, self: self(cordoned), peers: []Peer{peer("b", 0)}, lease: mine,
			own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}, Moves: MoveLimiter{ReclaimedAt: at(-29_000)}}, want: confirmed,
		},
		"unfit holder does not back off": {
			now: 500, self: self(unfit), peers: []Peer{peer("b", 0)}, lease: mine,
			own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}, Moves: MoveLimiter{ReclaimedAt: at(-29_000)}}, want: release("b", Unfit),
		},
		"the named successor takes a vacant Lease at once": {
			now: 0, self: self(nil), peers: []Peer{peer("c", 1)}, lease: vacant("a"),
			want: Decision{Write: Acquire, Epoch: 8, Reason: Handover},
		},
		"other candidates wait for the successor": {
			now: 299, self: self(nil), lease: vacant("b"), want: Decision{Epoch: 7, NextAt: at(300), Reason: Vacant},
		},
		"other candidates also wait for better ranks": {
			now: 399, self: self(nil), peers: []Peer{peer("c", 1)}, lease: vacant("b"),
			want: Decision{Epoch: 7, NextAt: at(400), Reason: Vacant},
		},
		"expired Lease is left to better ranks": {
			now: 3000, self: self(nil), peers: []Peer{peer("b", 9), peer("c", 1)}, lease: others,
			want: Decision{Epoch: 8, NextAt: at(3100), Reason: HeldByOther},
		},
		"missing Lease is left to better ranks": {
			now: 3000, self: self(nil), peers: []Peer{peer("c", 1)}, lease: Lease{Known: true, AbsentSince: at(0)},
			want: Decision{NextAt: at(3100), Reason: Absent},
		},
		"cordoned director ranks last": {
			now: 0, self: self(cordoned), peers: []Peer{peer("c", -1)}, lease: vacant(""),
			want: Decision{Epoch: 7, NextAt: at(100), Reason: Vacant},
		},
		"higher priority requests after the preemption delay": {
			now: 2000, self: self(func(s *Self) { s.Priority = 1 }), peers: []Peer{peer("b", 0)}, lease: others,
			own: Own{CandidateSince: at(-3000)}, want: Decision{Write: Request, Epoch: 8, NextAt: at(3000), Reason: HeldByOther},
		},
		"no request before the preemption delay": {
			now: 1999, self: self(func(s *Self) { s.Priority = 1 }), peers: []Peer{peer("b", 0)}, lease: others,
			own: Own{CandidateSince: at(-3000)}, want: Decision{Epoch: 8, NextAt: at(2000), Reason: HeldByOther},
		},
		"no request at the move limit": {
			now: 2000, self: self(func(s *Self) { s.Priority = 1 }), peers: []Peer{peer("b", 0)}, lease: others,
			own:  Own{CandidateSince: at(-9000), Moves: MoveLimiter{Recent: []time.Time{at(-100_000), at(-80_000), at(-60_000), at(0)}}},
			want: Decision{Epoch: 8, NextAt: at(3000), Reason: HeldByOther},
		},
		"holder without the API stops when a peer announces": {
			now: 10_000, self: self(nil), peers: []Peer{peer("b", 0)}, lease: mine, contact: outage, own: holding, announcedAt: 4000,
			want: Decision{Write: Renew, Epoch: 7, Reason: Superseded},
		},
		"holder without the API ignores announcements before its expiry": {
			now: 10_000, self: self(nil), peers: []Peer{peer("b", 0)}, lease: mine, contact: outage, own: holding, announcedAt: 2000,
			want: Decision{Announce: true, Write: Renew, Epoch: 7, NextAt: at(12_900), Reason: HoldingUnconfirmed},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := View{
				Now: at(tc.now), LeaseDuration: duration, Group: "pool-0", Preemption: Preemption{Never: tc.never, Delay: 5 * time.Second},
				Self: tc.self, Peers: tc.peers, Lease: tc.lease, Contact: tc.contact, Own: tc.own,
			}
			if tc.contact == (APIContact{}) {
				v.Contact.Answered = at(tc.now)
			}
			if tc.announcedAt != 0 {
				v.PeerAnnouncedAt = at(tc.announcedAt)
			}
			tc.want.At, tc.want.Holder = at(tc.now), tc.lease.Holder
			if diff := cmp.Diff(tc.want, Decide(v)); diff != "" {
				t.Errorf("Decide() (-want +got):\n%s", diff)
			}
		})
	}
}

// The holder's Lease is still valid, and it cannot release it.
func TestTerminatingHolderStopsForProvisionalClaim(t *testing.T) {
	for name, leaves := range map[string]bool{"terminating": true, "running": false} {
		t.Run(name, func(t *testing.T) {
			d := Decide(View{
				Now: at(2000), LeaseDuration: duration,
				Self:        Self{Node: "a", Instance: "a1", Candidacy: eligible, Terminating: leaves},
				Peers:       []Peer{{Node: "b", Candidacy: eligible}},
				Lease:       Lease{Known: true, Stale: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7},
				Contact:     APIContact{Answered: at(0), Failed: at(1900)},
				Own:         Own{Announcing: true, Epoch: 7, ClaimedEpoch: 7, Renewal: Renewal{SentAt: at(0)}},
				PeerReports: []PeerReport{{Peer: Peer{Node: "b", Candidacy: eligible}, Claim: Claim{Epoch: 8}, LastSeen: at(1950)}},
			})
			if d.Announce == leaves {
				t.Errorf("Announce = %v with reason %s", d.Announce, d.Reason)
			}
		})
	}
}
