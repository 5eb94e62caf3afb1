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
		{Node: "b", Candidacy: Candidacy{Priority: -1}},
		{Node: "c", Candidacy: Candidacy{Cordoned: true, Priority: 9}},
		{Node: "d", Candidacy: Candidacy{Cold: true, Priority: 9}},
		{Node: "e", Candidacy: Candidacy{Cold: true, Cordoned: true, Priority: 9}},
		{Node: "f", Candidacy: Candidacy{Impaired: true, Priority: 9}},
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
	peers := []Peer{{Node: "lb-1", Candidacy: eligible}, {Node: "lb-2", Candidacy: eligible}, {Node: "lb-3", Candidacy: eligible}}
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
			{Node: "dead", Candidacy: Candidacy{Candidate: true, Priority: 3}},
			{Node: "offline", Candidacy: Candidacy{Candidate: true, Priority: 2}},
			{Node: "fit", Candidacy: Candidacy{Candidate: true, Priority: 1}},
			{Node: "idle", Candidacy: Candidacy{Priority: 9}},
		},
		reports: PeerReports{
			{Peer: Peer{Node: "dead"}, LastSeen: at(0), Liveness: diedAt(at(500))},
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

// eligible is a candidate without a penalty or priority.
var eligible = Candidacy{Candidate: true}
