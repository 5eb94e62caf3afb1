package arming

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
)

var leader = state.Group{Role: state.Role{Leader: true, Holder: "lb-1"}}

// startLone runs an active director without peers.
func startLone(t *testing.T) *fixture {
	f := &fixture{}
	f.peers.Known = true
	f.start(t, leader)
	f.Advertise(vip)
	synctest.Wait()
	return f
}

// restart replaces the process with one that has neither a role nor a plan yet.
func (f *fixture) restart(t *testing.T) {
	f.stop()
	synctest.Wait()
	f.start(t, state.Group{})
}

func TestLoneKernelAnswersUntilAnotherDirectorAppears(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(*testing.T, *fixture)
		want  bool
	}{
		"active":      {func(*testing.T, *fixture) {}, true},
		"terminated":  {func(_ *testing.T, f *fixture) { f.stop() }, true},
		"restarted":   {func(t *testing.T, f *fixture) { f.restart(t) }, true},
		"VIP deleted": {func(_ *testing.T, f *fixture) { f.Drop(vip) }, false},
		"a standby":   {func(_ *testing.T, f *fixture) { f.peers.List = []peers.Peer{{Live: true}} }, false},
		"a dead peer": {func(_ *testing.T, f *fixture) { f.peers.List = []peers.Peer{{}} }, true},
		"guard disabled": {func(_ *testing.T, f *fixture) {
			f.env.Update(func(v *state.View) { v.Pool.Guard = false })
		}, false},
		"isolated": {func(_ *testing.T, f *fixture) {
			f.env.SetGroup(0, state.Group{Decision: election.Decision{Isolated: true}})
			f.Hold(vip)
		}, true},
		"restarted after losing the Lease": {func(t *testing.T, f *fixture) {
			f.restart(t)
			f.env.SetGroup(0, state.Group{Decision: election.Decision{Reason: election.HeldByOther}})
		}, false},
		"restarted after the VIP has left the interface": {func(t *testing.T, f *fixture) {
			f.restart(t)
			f.env.IsVIP = func(netip.Addr) bool { return true }
			f.env.SetGroup(0, leader)
			f.env.Update(func(v *state.View) { v.Candidacy.Candidate = true })
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startLone(t)
				tc.event(t, f)
				f.Update(f.env.View())
				statetest.Advance(24 * time.Hour)
				if lone, _ := f.Lone("eth0"); (len(lone) > 0) != tc.want || f.Status().Answers != tc.want {
					t.Errorf("the kernel answers for %v, and the status is %+v; want answers = %t", lone, f.Status(), tc.want)
				}
			})
		})
	}
}

func TestRulesAreUnavailableOnlyAfterRepeatedFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startLone(t)
		f.failInstall(errors.New("no such module"))
		f.Repair()
		statetest.Advance(minRetry / 4)
		if f.Status().Unavailable {
			t.Error("one failure has made the rules unavailable")
		}
		statetest.Advance(time.Second)
		if want := (Status{Answers: true, Unavailable: true}); f.Status() != want {
			t.Errorf("the status is %+v, want %+v", f.Status(), want)
		}
		_ = f.Remove("eth0")
		statetest.Advance(maxRetry)
		if want := (Status{Unavailable: true}); f.Status() != want {
			t.Errorf("after a flush, the status is %+v, want %+v", f.Status(), want)
		}
		f.failInstall(nil)
		statetest.Advance(maxRetry)
		if want := (Status{Answers: true}); f.Status() != want {
			t.Errorf("after the recovery, the status is %+v, want %+v", f.Status(), want)
		}
	})
}

func TestCopiesOnlyStandInForUnavailableRules(t *testing.T) {
	debian, unavailable := kernel.Facts{Release: "6.1.0-50-amd64"}, Status{Unavailable: true}
	for name, tc := range map[string]struct {
		facts kernel.Facts
		rules Status
		want  action
	}{
		"rules answer":            {debian, Status{Answers: true}, disarm},
		"rules do not answer yet": {debian, Status{}, keep},
		"no rules":                {debian, unavailable, arm},
		"no rules on Talos":       {kernel.Facts{Release: "6.12.57-talos"}, unavailable, disarm},
		"no rules with Cilium":    {kernel.Facts{Cilium: true}, unavailable, disarm},
	} {
		set := peers.Set{Known: true}
		env := statetest.NewEnv(1, &set)
		env.SetGroup(0, leader)
		env.Update(func(v *state.View) { v.Host.Facts = tc.facts })
		got := Copies(env.View(), set, tc.rules)
		if got.Decided.Has(0) != (tc.want != keep) || got.On.Has(0) != (tc.want == arm) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
