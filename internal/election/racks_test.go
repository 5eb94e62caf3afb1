package election

import (
	"fmt"
	"testing"
)

func TestTheActiveRackRanksFirstAmongEquals(t *testing.T) {
	for group := range 20 {
		r := ranking{group: fmt.Sprint(group), activeRack: "a"}
		near, far := Peer{Node: "near", Rack: "a"}, Peer{Node: "far", Rack: "b"}
		if r.compare(near, far) >= 0 {
			t.Errorf("group %d leaves its rack", group)
		}
		far.Priority = 1
		if r.compare(near, far) <= 0 {
			t.Errorf("group %d ignores the priority", group)
		}
	}
}

func TestALiveBetterCandidateGetsAHeadStart(t *testing.T) {
	nodeReplies := func(v *View) { v.Network.Probe.NodeReplied = true }
	for name, tc := range map[string]struct {
		rack   string
		modify func(*View)
		// writesAt is in milliseconds. The holder is found dead at 660, and its Lease expires at 3000.
		writesAt int
	}{
		"the holder is dead":         {"home", func(*View) {}, 1260},
		"the candidate is dead too":  {"home", func(v *View) { v.PeerReports[1].Liveness = diedAt(at(660)) }, 760},
		"it has lost the API server": {"home", func(v *View) { v.PeerReports[1].APIUnreachable = true }, 760},
		"the Lease expires":          {"home", nodeReplies, 3100},
		"it expires in another rack": {"away", nodeReplies, 3600},
	} {
		v := standby()
		v.Self.Rack = tc.rack
		v.Self.ActiveRack = "home"
		v.Peers = append(v.Peers, Peer{Node: "c", Candidacy: Candidacy{Candidate: true, Priority: 1}, Rack: "home"})
		v.PeerReports = append(v.PeerReports, liveReport("c", Claim{}))
		tc.modify(&v)
		for now, want := range map[int]Write{tc.writesAt - 1: None, tc.writesAt: Acquire} {
			v.Now = at(now)
			v.Network.Probe.End = v.Now
			if got := Decide(v).Write; got != want {
				t.Errorf("%s: at %d ms, the write is %s, want %s", name, now, got, want)
			}
		}
	}
}
