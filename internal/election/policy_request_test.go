package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Director "a" holds the Lease and is due to renew it.
func TestHolderClearsObsoleteRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		by       string
		self     Self
		peers    []Peer
		own      Own
		never    bool
		now      int
		want     Write
		obsolete bool
	}{
		"no request":                   {peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}}}, want: Renew},
		"requester is gone":            {by: "b", want: Renew, obsolete: true},
		"requester is not a candidate": {by: "b", peers: []Peer{{Node: "b", Candidacy: Candidacy{Priority: 1}}}, want: Renew, obsolete: true},
		"requester has a higher priority": {
			by: "b", peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}}}, want: Release,
		},
		"requester has the same rank": {by: "b", peers: []Peer{{Node: "b", Candidacy: eligible}}, want: Renew, obsolete: true},
		"requester became cold": {
			by: "b", peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Cold: true, Priority: 1}}}, want: Renew, obsolete: true,
		},
		"requester holds fewer groups": {
			by: "b", self: Self{Local: Local{Held: 2}}, peers: []Peer{{Node: "b", Candidacy: eligible}}, want: Release,
		},
		"requester holds as many groups": {
			by: "b", self: Self{Local: Local{Held: 2}}, peers: []Peer{{Node: "b", Candidacy: eligible, Held: 2}}, want: Renew, obsolete: true,
		},
		"requester is now the holder": {by: "a", want: Renew, obsolete: true},
		"preemption was disabled": {
			by: "b", peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}}}, never: true, want: Renew, obsolete: true,
		},
		"request is only delayed": {
			by: "b", peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}}},
			own: Own{Moves: MoveLimiter{ReclaimedAt: at(-1000)}}, want: Renew,
		},
		"renewal is not due": {by: "b", now: -600, want: None},
	} {
		t.Run(name, func(t *testing.T) {
			tc.self.Node, tc.self.Instance, tc.self.Candidate = "a", "a1", true
			tc.own.Announcing, tc.own.Renewal.SentAt = true, at(0)
			got := Decide(View{
				Now: at(1100 + tc.now), LeaseDuration: 3 * time.Second, Group: "pool-1", Preemption: Preemption{Never: tc.never},
				Self: tc.self, Peers: tc.peers, Contact: APIContact{Answered: at(400)}, Own: tc.own,
				Lease: Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7, ChangedAt: at(0), RequestedBy: tc.by},
			})
			if got.Write != tc.want || got.ClearRequest != tc.obsolete {
				t.Errorf("Write, ClearRequest = %s, %t; want %s, %t", got.Write, got.ClearRequest, tc.want, tc.obsolete)
			}
		})
	}
}

// The requester is not entitled to the group, or does not exist.
func TestObsoleteRequestIsEventuallyCleared(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		before := w.settle(t)
		g := w.anyGroup(t)
		object := g.lease.DeepCopy()
		object.Annotations[RequestedByAnnotation] = rapid.SampledFrom([]string{"gone", w.anyNode(t).name}).Draw(t, "requestedBy")
		g.put(object)
		w.run(3 * duration)
		if by, left := g.lease.Annotations[RequestedByAnnotation]; left {
			t.Fatalf("the request of %s for %s remains: %v", by, g.name, w.state())
		}
		for i, p := range w.holders(t) {
			if p != before[i] {
				t.Fatalf("%s moved from %s to %s for an obsolete request", p.group.name, before[i].name, p.name)
			}
		}
	})
}

func TestColdDirectorDoesNotRequest(t *testing.T) {
	v := standby()
	v.Self.Priority, v.Own.CandidateSince, v.PeerReports = 1, at(-60_000), nil
	if d := Decide(v); d.Write != Request {
		t.Fatalf("Decide() = %+v, want a request", d)
	}
	v.Self.Cold = true
	if d := Decide(v); d.Write != None {
		t.Errorf("Decide() = %+v, want nothing", d)
	}
	v.Lease, v.Peers = Lease{Known: true, Exists: true, Epoch: 7, ChangedAt: at(0)}, nil
	if d := Decide(v); d.Write != Acquire {
		t.Errorf("Decide() = %+v, want the only candidate to acquire a vacant Lease", d)
	}
}

func TestOnlyBestAvailableCandidateRequests(t *testing.T) {
	peers := []Peer{{Node: "holder", Candidacy: eligible}, {Node: "best", Candidacy: Candidacy{Candidate: true, Priority: 2}}}
	p := handoverPolicy{
		self: Self{Node: "a"}, holder: "holder",
		ranking: ranking{self: Peer{Node: "a", Candidacy: Candidacy{Candidate: true, Priority: 1}}, peers: peers},
	}
	if _, ok := p.requestAt(at(0), time.Time{}); ok {
		t.Error("requestAt() allows a request although a better candidate is available")
	}
	p.ranking.reports = PeerReports{{Peer: peers[1], LastSeen: at(0), Liveness: diedAt(at(500))}}
	if got, ok := p.requestAt(at(0), at(9000)); !ok || !got.Equal(at(9000)) {
		t.Errorf("requestAt() = %s, %t; want a request when damping ends", got, ok)
	}
}
