package arming

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// A kernel that is disarmed too early leaves the VIP unanswered, and one that stays armed competes with the successor.
func TestWhatDisarmsAFormerLeader(t *testing.T) {
	for name, tc := range map[string]struct {
		// claims are those of a running peer. The director led the only group in epoch 5.
		claims []gossip.Claim
		change func(*state.View)
		role   role
		want   action
	}{
		"a later epoch":                {role: standby, claims: []gossip.Claim{{Epoch: 6}}, want: disarm},
		"an earlier epoch":             {role: standby, claims: []gossip.Claim{{Epoch: 4}}, want: keep},
		"a peer that is yielding":      {role: standby, claims: []gossip.Claim{{Epoch: 6, Yielding: true}}, want: keep},
		"groups that the pool lacks":   {role: standby, claims: []gossip.Claim{{Group: -1, Epoch: 6}, {Group: 1, Epoch: 6}}, want: keep},
		"a claim while it still leads": {role: unknown, claims: []gossip.Claim{{Epoch: 6}}, change: func(v *state.View) { v.Groups[0].Leader = true }, want: keep},
		"no carrier while it leads":    {role: unknown, change: func(v *state.View) { v.Groups[0].Leader, v.Links[0].Running = true, false }, want: keep},
		"a pool without the guard":     {role: active, change: func(v *state.View) { v.Pool.Guard = false }, want: disarm},
		"an unusable link":             {role: active, change: func(v *state.View) { v.Links[0].Err = errors.ErrUnsupported }, want: disarm},
		"a VIP before all plans":       {role: unknown, want: keep},
		"a VIP that no plan has":       {role: unknown, change: func(v *state.View) { v.Candidacy.Candidate = true }, want: disarm},
		"a planned VIP":                {role: standby, change: func(v *state.View) { v.Candidacy.Candidate = true }, want: keep},
	} {
		set := peers.Set{Gossip: gossip.View{Members: []gossip.Member{{Liveness: statetest.Alive, DirectClaims: tc.claims}}}}
		view := statetest.NewEnv(1, &set).View()
		view.Groups[0].Decision = election.Decision{Epoch: 5}
		if tc.change != nil {
			tc.change(view)
		}
		if got := poolStateOf(view, set, "eth0").decide(tc.role, 0); got != tc.want {
			t.Errorf("%s: the action is %s, want %s", name, actionNames[got], actionNames[tc.want])
		}
	}
}

// These rules answer every request, so they must never be set while another director could be active.
func TestWhenTheKernelAnswersForALoneDirector(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*state.View, *peers.Set)
		role   role
		want   action
	}{
		"a lone leader":                  {role: active, change: func(*state.View, *peers.Set) {}, want: arm},
		"its peers are unknown":          {role: active, change: func(_ *state.View, s *peers.Set) { s.Known = false }, want: keep},
		"it does not lead yet":           {role: active, change: func(v *state.View, _ *peers.Set) { v.Groups[0].Leader = false }, want: keep},
		"its node is unprepared":         {role: active, change: func(v *state.View, _ *peers.Set) { v.Host.Err = state.ErrPending }, want: keep},
		"its link is missing":            {role: active, change: func(v *state.View, _ *peers.Set) { v.Links = nil }, want: keep},
		"a peer appears":                 {role: active, change: func(_ *state.View, s *peers.Set) { s.List = []peers.Peer{{Node: "lb-2", Live: true}} }, want: disarm},
		"another director has the Lease": {role: standby, change: func(v *state.View, _ *peers.Set) { v.Groups[0].Decision.Reason = election.HeldByOther }, want: disarm},
		"a VIP that it holds":            {role: standby, change: func(*state.View, *peers.Set) {}, want: keep},
		"a VIP that no plan has":         {role: unknown, change: func(*state.View, *peers.Set) {}, want: disarm},
		"the same, before all plans":     {role: unknown, change: func(v *state.View, _ *peers.Set) { v.Candidacy.Candidate = false }, want: keep},
		"the same, before the election":  {role: unknown, change: func(v *state.View, _ *peers.Set) { v.Groups[0].Leader = false }, want: keep},
	} {
		set := peers.Set{Known: true}
		view := statetest.NewEnv(1, &set).View()
		view.Groups[0].Leader, view.Candidacy.Candidate = true, true
		tc.change(view, &set)
		if got := poolStateOf(view, set, "eth0").decideLone(tc.role, 0); got != tc.want {
			t.Errorf("%s: the action is %s, want %s", name, actionNames[got], actionNames[tc.want])
		}
	}
}

var actionNames = map[action]string{keep: "keep", arm: "arm", disarm: "disarm"}

// The lone answers have no lifetime, so they can outlast the VIP's arming.
func TestNewProcessEndsTheLoneAnswersOfItsPredecessorForAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{loneVIPs: []netip.Addr{vip}, peers: peers.Set{List: []peers.Peer{{Node: "lb-2", Live: true}}}}
		f.start(t, state.Group{})
		if lone, _ := f.Lone("eth0"); len(lone) > 0 {
			t.Errorf("the kernel still answers every request for %v", lone)
		}
	})
}
