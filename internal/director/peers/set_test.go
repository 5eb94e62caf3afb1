package peers

import (
	"reflect"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func TestOnlyLivePeersAreExpected(t *testing.T) {
	keys := [][]byte{keylist.NewKey()}
	list, restored := []Peer{{Node: "lb-2", Live: true, Candidate: true}, {Node: "lb-3"}}, []Peer{{Node: "lb-4", Live: true}, {Node: "lb-5"}}
	for name, tc := range map[string]struct {
		set  Set
		want []Peer
	}{
		"from the API server": {Set{Keys: keys, List: list, Known: true, Restored: restored}, list[:1]},
		"from the checkpoint": {Set{Keys: keys, Restored: restored}, restored[:1]},
		"without keys":        {Set{List: list, Known: true}, nil},
		"without a list":      {Set{Keys: keys}, nil},
	} {
		if got := tc.set.Expected(); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestRestoredListNeverReplacesKnownList(t *testing.T) {
	restored := []Peer{{Node: "lb-4"}}
	var r Registry
	r.SetRestored(restored)
	r.UseRestored()
	if !r.Snapshot().Known || !reflect.DeepEqual(r.Snapshot().List, restored) {
		t.Errorf("without a list: %+v", r.Snapshot())
	}
	r.SetList(Rank{}, nil)
	r.UseRestored()
	if len(r.Snapshot().List) > 0 {
		t.Errorf("with an empty list: %+v", r.Snapshot())
	}
}

func TestGossipCompletesTheMACAddresses(t *testing.T) {
	set := Set{List: []Peer{{Node: "b", Live: true, MAC: "02:00:00:00:00:0B"}, {Node: "a", Live: true}, {Node: "dead"}}}
	if _, complete := set.MACs(); complete {
		t.Error("the list is complete without the address of a live peer")
	}
	set.Gossip.Members = []gossip.Member{{Node: "a", State: gossip.State{MAC: "02:00:00:00:00:0a"}}}
	want := []ethernet.MAC{{2, 0, 0, 0, 0, 0x0a}, {2, 0, 0, 0, 0, 0x0b}}
	if macs, complete := set.MACs(); !complete || !slices.Equal(macs, want) {
		t.Errorf("MACs = %v, %t, want %v", macs, complete, want)
	}
	if got := set.NodeByMAC(want[0]) + set.NodeByMAC(want[1]); got != "ab" {
		t.Errorf("the nodes are %q", got)
	}
}

func TestElectorateTrustsOnlyDirectGossip(t *testing.T) {
	candidate := gossip.State{Candidate: true}
	set := Set{List: []Peer{{Node: "direct"}, {Node: "relayed"}, {Node: "silent"}}}
	set.Gossip.Members = []gossip.Member{
		{Node: "direct", Liveness: alive, State: candidate}, {Node: "relayed", Liveness: alive, Relayed: true, State: candidate},
	}
	if got := set.Electorate(); len(got) != 1 || got[0].Node != "direct" {
		t.Errorf("Electorate = %+v", got)
	}
}

func TestElectorateIncludesARunningPeerThatDefersToALoneDirector(t *testing.T) {
	director := &v1alpha1.Director{Name: "running"}
	director.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionCandidate, Reason: v1alpha1.ReasonPeerKernelAnswers}}
	set := Set{List: []Peer{FromDirector(director), {Node: "silent", Deferring: true}, {Node: "starting"}}}
	set.Gossip.Members = []gossip.Member{{Node: "running", Liveness: alive}, {Node: "starting", Liveness: alive}}
	if got := set.Electorate(); len(got) != 1 || got[0].Node != "running" {
		t.Errorf("Electorate = %+v", got)
	}
}

var alive = liveness.Status{State: liveness.Alive}

func TestStandbys(t *testing.T) {
	ready := Peer{Live: true, Candidate: true}
	for name, tc := range map[string]struct {
		peer     Peer
		liveness liveness.State
		gossiped bool
		want     int
	}{
		"a candidate":                       {ready, liveness.Alive, true, 1},
		"cut off from the API server":       {Peer{}, liveness.Alive, true, 1},
		"no candidate, with a stale status": {ready, liveness.Alive, false, 0},
		"dead, with a stale status":         {ready, liveness.Dead, true, 0},
		"stopped":                           {ready, liveness.Left, true, 0},
		"without gossip":                    {ready, liveness.Unknown, false, 1},
		"no candidate, without gossip":      {Peer{Live: true}, liveness.Unknown, false, 0},
		"dead, without gossip":              {Peer{Candidate: true}, liveness.Unknown, false, 0},
	} {
		tc.peer.Node = "b"
		member := gossip.Member{Node: "b", Liveness: liveness.Status{State: tc.liveness}}
		member.State.Candidate = tc.gossiped
		set := Set{Known: true, List: []Peer{tc.peer}, Gossip: gossip.View{Members: []gossip.Member{member}}}
		if got := set.Standbys(); got != tc.want {
			t.Errorf("%s: %d standbys, want %d", name, got, tc.want)
		}
	}
}
