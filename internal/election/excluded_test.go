package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestAnExcludedHolderHandsOverOnlyToAFitDirector(t *testing.T) {
	for name, tc := range map[string]struct {
		peer Peer
		want Reason
	}{
		"a fit director":            {Peer{Candidate: true}, Excluded},
		"one of lower priority":     {Peer{Candidate: true, Priority: -1}, Excluded},
		"one that is also excluded": {Peer{Candidate: true, Excluded: true}, ""},
		"one that is no candidate":  {Peer{}, ""},
		"a cordoned one":            {Peer{Candidate: true, Cordoned: true}, ""},
		"a cold one":                {Peer{Candidate: true, Cold: true}, ""},
		"an impaired one":           {Peer{Candidate: true, Impaired: true}, ""},
	} {
		tc.peer.Node = "b"
		d := Decide(View{
			Now: at(500), LeaseDuration: duration, Preemption: Preemption{Never: true},
			Self: Self{Node: "a", Instance: "a1", Candidate: true, Excluded: true}, Peers: []Peer{tc.peer},
			Lease: Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7}, Own: Own{Announcing: true, RenewSent: at(0)},
		})
		if d.Why != tc.want || !d.Announce {
			t.Errorf("beside %s: %+v, want the handover reason %q", name, d, tc.want)
		}
	}
}

func TestAnExcludedDirectorDoesNotPreempt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := gossiping(t, 20*time.Millisecond)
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
		w.rest(t, 20*time.Second)
	})
}

// TestExcludingEveryNodeChangesNothing plays one history twice. Priorities, cordons and
// balancing must have the same effect with the label on all nodes as without it.
func TestExcludingEveryNodeChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed, nodes, groups := rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 3).Draw(t, "nodes"), someGroups(t)
		plain, labelled := newWorld(seed, nodes, groups), newWorld(seed, nodes, groups)
		for _, n := range labelled.nodes {
			n.excluded, n.undamped = true, rapid.Bool().Draw(t, "earlier version")
		}
		plain.gossip()
		labelled.gossip()
		for range 4 {
			i, priority, cordoned := rapid.IntRange(0, nodes-1).Draw(t, "node"), rapid.Int32Range(0, 1).Draw(t, "priority"), rapid.Bool().Draw(t, "cordoned")
			for _, w := range []*world{plain, labelled} {
				w.nodes[i].priority, w.nodes[i].cordoned = priority, cordoned
				w.run(3 * duration)
			}
			for g := range groups {
				if want, got := claimOf(plain.groups[g].lease), claimOf(labelled.groups[g].lease); got != want {
					t.Fatalf("the Lease of group %d is %+v, and %+v without the label", g, got, want)
				}
			}
		}
	})
}
