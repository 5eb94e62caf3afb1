package election

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRankingOrder(t *testing.T) {
	var r ranking
	order := []Peer{
		{Node: "a"},
		{Node: "b", Priority: -1},
		{Node: "c", Cordoned: true, Priority: 9},
		{Node: "d", Cold: true, Priority: 9},
		{Node: "e", Cold: true, Cordoned: true, Priority: 9},
		{Node: "f", Impaired: true, Priority: 9},
	}
	for i := range order[1:] {
		if r.compare(order[i], order[i+1]) >= 0 {
			t.Errorf("%+v should rank before %+v", order[i], order[i+1])
		}
	}
}

// Each director ranks first for about as many groups. When one leaves, only its groups move.
func TestGroupsSpreadOverDirectors(t *testing.T) {
	first := func(group int, peers []Peer) string {
		return ranking{group: LeaseName("pool", group), peers: peers}.candidates()[0].Node
	}
	peers := []Peer{{Node: "lb-1", Candidate: true}, {Node: "lb-2", Candidate: true}, {Node: "lb-3", Candidate: true}}
	count := map[string]int{}
	for group := range 300 {
		before := first(group, peers)
		count[before]++
		if after := first(group, peers[:2]); before != "lb-3" && after != before {
			t.Errorf("group %d moves from %s to %s when lb-3 leaves", group, before, after)
		}
	}
	for _, peer := range peers {
		if n := count[peer.Node]; n < 70 || n > 130 {
			t.Errorf("%s ranks first for %d of 300 groups: %s", peer.Node, n, fmt.Sprint(count))
		}
	}
}

func TestRankingPutsUnavailableCandidatesLast(t *testing.T) {
	r := ranking{
		peers: []Peer{
			{Node: "dead", Candidate: true, Priority: 3},
			{Node: "offline", Candidate: true, Priority: 2},
			{Node: "fit", Candidate: true, Priority: 1},
			{Node: "idle", Priority: 9},
		},
		reports: PeerReports{
			{Peer: Peer{Node: "dead"}, LastSeen: at(0), DeadAt: at(500)},
			{Peer: Peer{Node: "offline"}, LastSeen: at(0), APIUnreachable: true},
		},
	}
	// In a general outage, a peer without the API server is no worse than the others.
	for apiAnswers, want := range map[bool][]string{true: {"fit", "dead", "offline"}, false: {"offline", "fit", "dead"}} {
		r.apiAnswers = apiAnswers
		var got []string
		for _, p := range r.candidates() {
			got = append(got, p.Node)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("candidates() with apiAnswers %t (-want +got):\n%s", apiAnswers, diff)
		}
	}
}
