package election

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// Directors of two versions must agree on the groups during an upgrade.
func TestGroupOfIsStable(t *testing.T) {
	for _, tc := range []struct {
		vip    string
		groups int
		want   int
	}{
		{"192.168.11.200", 1, 0},
		{"192.168.11.200", 0, 0},
		{"192.168.11.200", 4, 3},
		{"192.168.11.201", 4, 0},
		{"192.168.11.202", 4, 1},
		{"::ffff:192.168.11.202", 4, 1},
		{"255.255.255.255", 32, 28},
		{"fd00:11::200", 3, 2},
		{"fd00:11::201", 3, 0},
		{"::", 7, 0},
	} {
		if got := GroupOf(netip.MustParseAddr(tc.vip), tc.groups); got != tc.want {
			t.Errorf("%s is in group %d of %d, want %d", tc.vip, got, tc.groups, tc.want)
		}
	}
}

func TestConsecutiveVIPsAreInDifferentGroups(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		groups := rapid.IntRange(1, MaxGroups).Draw(t, "groups")
		network := rapid.SliceOfN(rapid.Byte(), 3, 15).Filter(func(b []byte) bool { return len(b) == 3 || len(b) == 15 }).Draw(t, "network")
		begin := rapid.IntRange(0, 256-groups).Draw(t, "begin")
		seen := map[int]bool{}
		for i := range groups {
			vip, _ := netip.AddrFromSlice(append(append([]byte{}, network...), byte(begin+i)))
			group := GroupOf(vip, groups)
			if group < 0 || group >= groups || seen[group] {
				t.Fatalf("%s is in group %d of %d, which is out of range or already used", vip, group, groups)
			}
			seen[group] = true
		}
	})
}

// From any initial distribution and in any order of requests, the counts end up differing by at
// most one, after the minimum number of moves.
func TestBalancingConvergesWithMinimalMoves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := []string{"a", "b", "c", "d", "e"}[:rapid.IntRange(1, 5).Draw(t, "directors")]
		s := Distribution{Pool: "pool"}
		for range rapid.IntRange(1, MaxGroups).Draw(t, "groups") {
			s.Holders = append(s.Holders, rapid.SampledFrom(nodes).Draw(t, "holder"))
		}
		floor, rest := len(s.Holders)/len(nodes), len(s.Holders)%len(nodes)
		var held []int
		for _, node := range nodes {
			held = append(held, s.Held(node))
		}
		slices.SortFunc(held, func(a, b int) int { return b - a })
		needed := 0
		for i, count := range held {
			if i < rest {
				count--
			}
			needed += max(0, count-floor)
		}
		for moves := 0; ; moves++ {
			type move struct {
				group int
				to    string
			}
			var open []move
			for _, node := range nodes {
				if group, ok := s.GroupToRequest(Peer{Node: node, Candidacy: eligible}, peersOf(nodes, node)); ok {
					open = append(open, move{group, node})
				}
			}
			if len(open) == 0 {
				break
			}
			if moves >= needed {
				t.Fatalf("more than the minimum of %d moves: %v", moves, s.Holders)
			}
			next := rapid.SampledFrom(open).Draw(t, "move")
			if s.Holders[next.group] == next.to {
				t.Fatalf("%s requests a group that it holds", next.to)
			}
			s.Holders[next.group] = next.to
		}
		for _, node := range nodes {
			if held := s.Held(node); held < floor || held > floor+min(rest, 1) {
				t.Fatalf("%s holds %d of %d groups among %d: %v", node, held, len(s.Holders), len(nodes), s.Holders)
			}
		}
	})
}

func peersOf(nodes []string, self string) []Peer {
	var peers []Peer
	for _, node := range nodes {
		if node != self {
			peers = append(peers, Peer{Node: node, Candidacy: eligible})
		}
	}
	return peers
}

func TestNoGroupToRequest(t *testing.T) {
	b := Peer{Node: "b", Candidacy: eligible}
	for name, tc := range map[string]struct {
		holders []string
		self    Peer
		peer    Peer
	}{
		"a group has no holder":               {[]string{"b", "b", "b", ""}, Peer{}, b},
		"only one group":                      {[]string{"b"}, Peer{}, b},
		"equal counts":                        {[]string{"b", "b", "a", "a"}, Peer{}, b},
		"counts differ by one":                {[]string{"b", "b", "a"}, Peer{}, b},
		"the holder is not a peer":            {[]string{"c", "c", "c"}, Peer{}, b},
		"the holder has a higher priority":    {[]string{"b", "b"}, Peer{}, Peer{Node: "b", Candidacy: Candidacy{Candidate: true, Priority: 1}}},
		"the requester has a higher priority": {[]string{"b", "b"}, Peer{Candidacy: Candidacy{Priority: 1}}, b},
		"the requester is impaired":           {[]string{"b", "b"}, Peer{Candidacy: Candidacy{Impaired: true}}, b},
		"the requester is cordoned":           {[]string{"b", "b"}, Peer{Candidacy: Candidacy{Cordoned: true}}, b},
		"the holder is cordoned": {
			[]string{"b", "b"}, Peer{}, Peer{Node: "b", Candidacy: Candidacy{Candidate: true, Cordoned: true}},
		},
		"both are cordoned": {
			[]string{"b", "b"}, Peer{Candidacy: Candidacy{Cordoned: true}}, Peer{Node: "b", Candidacy: Candidacy{Candidate: true, Cordoned: true}},
		},
		"no Lease has been read":         {[]string{"", ""}, Peer{}, b},
		"the requester holds all groups": {[]string{"a", "a", "a"}, Peer{}, b},
	} {
		t.Run(name, func(t *testing.T) {
			tc.self.Node, tc.self.Candidate = "a", true
			if group, ok := (Distribution{"pool", tc.holders}).GroupToRequest(tc.self, []Peer{tc.peer}); ok {
				t.Errorf("requested group %d, want none", group)
			}
		})
	}
}

func TestGroupToRequestIsBestHashOfFullestPeer(t *testing.T) {
	s := Distribution{Pool: "pool", Holders: []string{"b", "c", "c", "b", "c", "c", "b"}}
	group, ok := s.GroupToRequest(Peer{Node: "a", Candidacy: eligible}, peersOf([]string{"b", "c"}, ""))
	if !ok || s.Holders[group] != "c" {
		t.Fatalf("requested group %d, %t; want one of c's", group, ok)
	}
	var weights []string
	for number, holder := range s.Holders {
		if holder == "c" {
			weights = append(weights, fmt.Sprintf("%x %d", rendezvousHash(LeaseName("pool", number), "a"), number))
		}
	}
	if want := slices.Max(weights); !cmp.Equal(want[len(want)-1:], fmt.Sprint(group)) {
		t.Errorf("requested group %d, want the one with hash %s", group, want)
	}
}
