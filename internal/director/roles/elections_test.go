package roles

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

type fakeGossip struct{ state gossip.State }

func (g *fakeGossip) Publish(change func(*gossip.State)) { change(&g.state) }
func (*fakeGossip) Observe(_, _ time.Time)               {}
func (*fakeGossip) Send(time.Time) liveness.Schedule     { return liveness.Schedule{} }

func (g *fakeGossip) ProcessExists(context.Context, string) bool { return false }

// newElections returns elections whose electors do not run, so that the test makes the decisions.
func newElections(groups int, setLeader func(int, bool)) (*Elections, *fakeGossip) {
	g := &fakeGossip{}
	return New(statetest.NewEnv(groups, &peers.Set{}), Config{
		Gossip: g, BeforeRole: func(_, _ state.Role) {}, SetLeader: setLeader, RequestProbe: func() {}, Persist: func() {},
	}), g
}

func TestRoleIsPublishedThenAppliedThenFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e *Elections
		var applied []bool
		e, _ = newElections(1, func(_ int, leader bool) {
			applied = append(applied, leader)
			if g := e.env.View().Groups[0]; g.Leader != leader || e.fence.Fresh() {
				t.Errorf("SetLeader(%t) with published leader %t and fresh fence %t", leader, g.Leader, e.fence.Fresh())
			}
		})
		e.cfg.BeforeRole = func(current, next state.Role) {
			if published := e.env.View().Groups[0].Role; published != current || next.Leader == current.Leader {
				t.Errorf("BeforeRole(%+v, %+v) with published role %+v", current, next, published)
			}
		}
		for _, leader := range []bool{true, false} {
			time.Sleep(time.Second) // A stall.
			e.decide(0, election.Decision{Announce: leader, At: e.env.Clock.Now()})
			if !e.fence.Fresh() {
				t.Error("the fence is stale after a decision")
			}
		}
		if !slices.Equal(applied, []bool{true, false}) {
			t.Errorf("SetLeader calls = %v", applied)
		}
	})
}

func TestFenceFollowsOldestDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := newElections(2, func(int, bool) {})
		decide := func(group int) bool {
			e.decide(group, election.Decision{At: e.env.Clock.Now()})
			return e.fence.Fresh()
		}
		if decide(0) {
			t.Error("fresh before all groups have decided")
		}
		if !decide(1) {
			t.Error("stale although all groups have decided")
		}
		time.Sleep(200 * time.Millisecond)
		if decide(0) {
			t.Error("fresh although one group has not decided for 200 ms")
		}
		if !decide(1) {
			t.Error("stale although all groups have decided again")
		}
	})
}

func TestClaimIsPublishedForEachLedGroup(t *testing.T) {
	e, g := newElections(3, func(int, bool) {})
	e.decide(0, election.Decision{Claim: election.Claim{Epoch: 3, Confirmed: true}})
	e.decide(1, election.Decision{Epoch: 9})
	e.decide(2, election.Decision{Claim: election.Claim{Epoch: 4, Yielding: true}})
	want := []gossip.Claim{{Group: 0, Epoch: 3, Confirmed: true}, {Group: 2, Epoch: 4, Yielding: true}}
	if diff := cmp.Diff(want, g.state.Claims); diff != "" {
		t.Errorf("claims (-want +got):\n%s", diff)
	}
}

func TestEndOfPendingDecisionChangesStatus(t *testing.T) {
	e, _ := newElections(1, func(int, bool) {})
	e.decide(0, election.Decision{Reason: election.HeldByOther, Holder: "lb-2"})
	for _, step := range []struct {
		reason election.Reason
		want   int
	}{{election.HeldByOther, 0}, {election.NotRead, 0}, {election.NotRead, 0}, {election.HeldByOther, 1}, {election.HeldByOther, 0}} {
		changes := 0
		e.env.Changed = func(netstate.Key) { changes++ }
		e.decide(0, election.Decision{Reason: step.reason, Holder: "lb-2"})
		if changes != step.want {
			t.Errorf("%s: %d status changes, want %d", step.reason, changes, step.want)
		}
	}
}

func TestPeerReportUsesOnlyThePeersOwnMessages(t *testing.T) {
	at := time.Unix(1000, 0)
	claims := []gossip.Claim{{Group: 0, Epoch: 3}, {Group: 1, Epoch: 5, Confirmed: true}}
	direct := gossip.Member{
		Node: "lb-2", LastSeen: at, Liveness: statetest.Alive, DirectClaims: claims,
		State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}, APIReachable: true, Claims: claims},
	}
	relayed, silent, dead, left, unexpected := direct, direct, direct, direct, direct
	// Other members received a newer claim than this director did.
	relayed.Relayed, relayed.State.Claims = true, []gossip.Claim{{Group: 1, Epoch: 6}}
	silent.Liveness = liveness.SilentSince(at.Add(time.Second))
	dead.Liveness = liveness.Status{}.Died(at.Add(time.Second), liveness.GossipProbes)
	left.Liveness.State = liveness.Left
	unexpected.Node = "lb-9"
	peer := election.Peer{Node: "lb-2", Held: 2}
	full := election.PeerReport{
		Peer: election.Peer{Node: "lb-2", Held: 2, Candidacy: liveness.Candidacy{Candidate: true}}, LastSeen: at,
		Liveness: direct.Liveness, APIReachable: true, Claim: election.Claim{Epoch: 5, Confirmed: true},
	}
	wantSilent, wantDead, other := full, full, full
	wantSilent.Liveness = silent.Liveness
	wantDead.Liveness = dead.Liveness
	other.Peer = election.Peer{Node: "lb-9", Candidacy: liveness.Candidacy{Candidate: true}}
	for name, tc := range map[string]struct {
		members []gossip.Member
		want    []election.PeerReport
	}{
		"never reached": {nil, []election.PeerReport{{Peer: peer}}},
		"direct":        {[]gossip.Member{direct}, []election.PeerReport{full}},
		"relayed": {
			[]gossip.Member{relayed}, []election.PeerReport{{Peer: peer, LastSeen: at, Liveness: full.Liveness, Claim: full.Claim}},
		},
		"silent":     {[]gossip.Member{silent}, []election.PeerReport{wantSilent}},
		"dead":       {[]gossip.Member{dead}, []election.PeerReport{wantDead}},
		"left":       {[]gossip.Member{left}, []election.PeerReport{{Peer: peer}}},
		"unexpected": {[]gossip.Member{unexpected}, []election.PeerReport{{Peer: peer}, other}},
	} {
		if diff := cmp.Diff(tc.want, peerReports(gossip.View{Members: tc.members}, []election.Peer{peer}, 1)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWithdrawnProvisionalClaimIsARetraction(t *testing.T) {
	e, g := newElections(1, func(int, bool) {})
	e.decide(0, election.Decision{Announce: true, Reason: election.Provisional})
	e.decide(0, election.Decision{Reason: election.Superseded})
	if g.state.Retractions != 1 {
		t.Errorf("%d retractions, want 1", g.state.Retractions)
	}
}

func TestRebootedHolderRecognizesItsProvisionalSuccessor(t *testing.T) {
	successor := gossip.Member{Node: "lb-2", State: gossip.State{Claims: []gossip.Claim{{Group: 1, Epoch: 8}}}}
	e := &Elections{env: statetest.NewEnv(2, &peers.Set{Gossip: gossip.View{Members: []gossip.Member{successor}}})}
	for group, want := range []bool{false, true} {
		if got := e.mayAnnounce("lb-2", group, election.Lease{Known: true, Holder: e.env.Node, Epoch: 7}); got != want {
			t.Errorf("group %d: the answer counts as the pool's = %t, want %t", group, got, want)
		}
	}
}
