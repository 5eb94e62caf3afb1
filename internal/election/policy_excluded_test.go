package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestExcludedHolderHandsOverOnlyToFitDirector(t *testing.T) {
	for name, tc := range map[string]struct {
		peer Peer
		want Reason
	}{
		"a fit director":       {Peer{Candidacy: eligible}, Excluded},
		"a lower priority":     {Peer{Candidacy: Candidacy{Candidate: true, Priority: -1}}, Excluded},
		"an excluded director": {Peer{Candidacy: Candidacy{Candidate: true, Excluded: true}}, ""},
		"a non-candidate":      {Peer{}, ""},
		"a cordoned director":  {Peer{Candidacy: Candidacy{Candidate: true, Cordoned: true}}, ""},
		"a cold director":      {Peer{Candidacy: Candidacy{Candidate: true, Cold: true}}, ""},
		"an impaired director": {Peer{Candidacy: Candidacy{Candidate: true, Impaired: true}}, ""},
	} {
		tc.peer.Node = "b"
		d := Decide(View{
			Now: at(500), LeaseDuration: duration, Preemption: Preemption{Never: true},
			Self: Self{Node: "a", Instance: "a1", Candidacy: Candidacy{Candidate: true, Excluded: true}}, Peers: []Peer{tc.peer},
			Lease: Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7}, Own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}},
		})
		if d.HandoverReason != tc.want || !d.Announce {
			t.Errorf("with %s: %+v, want the handover reason %q", name, d, tc.want)
		}
	}
}

func TestExcludedDirectorDoesNotPreempt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		preferred := w.anyNode(t)
		preferred.priority = 1
		w.run(5 * duration)
		preferred.excluded = true
		w.run(time.Second)
		for _, p := range w.holders(t) {
			if p.node == preferred {
				t.Fatalf("the excluded director still announces: %v", w.state())
			}
		}
		w.run(2 * duration)
		w.expectSameEpochs(t, 20*time.Second)
	})
}

// The test runs one history twice. Priorities, cordons and balancing must have the same effect with
// the label on all nodes as without it.
func TestExcludingEveryNodeChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed, nodes, groups := rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 3).Draw(t, "nodes"), drawGroupCount(t)
		plain, labeled := newWorld(seed, nodes, groups), newWorld(seed, nodes, groups)
		for _, n := range labeled.nodes {
			n.excluded = true
		}
		plain.enableGossip()
		labeled.enableGossip()
		for range 4 {
			i, priority, cordoned := rapid.IntRange(0, nodes-1).Draw(t, "node"), rapid.Int32Range(0, 1).Draw(t, "priority"), rapid.Bool().Draw(t, "cordoned")
			for _, w := range []*world{plain, labeled} {
				w.nodes[i].priority, w.nodes[i].cordoned = priority, cordoned
				w.run(3 * duration)
			}
			for g := range groups {
				if want, got := recordOf(plain.groups[g].lease), recordOf(labeled.groups[g].lease); got != want {
					t.Fatalf("the Lease of group %d is %+v, and %+v without the label", g, got, want)
				}
			}
		}
	})
}

func TestCordonedHolderHandsOverUnlessThatLosesConnections(t *testing.T) {
	for cold, want := range map[[2]bool]Reason{{false, false}: Cordoned, {true, true}: Cordoned, {true, false}: Cordoned, {false, true}: ""} {
		d := Decide(View{
			Now: at(500), LeaseDuration: duration, Preemption: Preemption{Never: true},
			Self:  Self{Node: "a", Instance: "a1", Candidacy: Candidacy{Candidate: true, Cordoned: true, Cold: cold[0]}},
			Peers: []Peer{{Node: "b", Candidacy: Candidacy{Candidate: true, Cold: cold[1]}}},
			Lease: Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7}, Own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}},
		})
		if d.HandoverReason != want {
			t.Errorf("with the holder and its peer cold: %v: the reason is %q, want %q", cold, d.HandoverReason, want)
		}
	}
}

// A director that has restarted without the API server has not read its Node.
func TestGossipDoesNotClearAnExclusion(t *testing.T) {
	var tracker peerTracker
	tracker.update("a", []PeerReport{{Peer: Peer{Node: "b", Candidacy: Candidacy{Candidate: true}}, LastSeen: at(0)}})
	merged := tracker.merge([]Peer{{Node: "b", Candidacy: Candidacy{Excluded: true}}}, true)
	if want := (Candidacy{Candidate: true, Excluded: true}); merged[0].Candidacy != want {
		t.Errorf("the candidacy is %+v, want %+v", merged[0].Candidacy, want)
	}
}
