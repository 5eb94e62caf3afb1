package director

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func (n *fakeNode) SetDirectors(_ context.Context, macs []net.HardwareAddr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.refusesDirectors {
		return errBroken
	}
	n.directors = []string{}
	for _, mac := range macs {
		n.directors = append(n.directors, mac.String())
	}
	return nil
}

// wantMarked checks whether the kernel has the marked service of vip1.
func wantMarked(t *testing.T, when string, n *fakeNode, want bool) {
	t.Helper()
	service := plantest.Web(vip1)
	service.Marked = true
	if _, got := n.fake.State().Services[service]; got != want {
		t.Errorf("%s: marked service exists: %t, want %t", when, got, want)
	}
}

func TestMarkedServiceWaitsForPeerMACs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		d := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		d.Join(pool())
		d.plan(vip2)
		d.Plans.Program(plantest.WithMarks(plantest.Plan(vip1, rs1)))
		advance(5 * time.Second)
		wantMarked(t, "before the peers are known", n, false)
		if n.fake.State().Services[plantest.Web(vip2)].Scheduler == "" {
			t.Error("a VIP without marks waits too")
		}
		if refused := d.Plans.Store.PersistentFailures(); len(refused) > 0 {
			t.Errorf("waiting counts as a rejection by the kernel: %v", refused)
		}

		silent := lb2()
		silent.Live, silent.MAC = true, ""
		d.SetPeers(peers.Rank{}, []peers.Peer{silent})
		advance(5 * time.Second)
		wantMarked(t, "while a live peer has no MAC address", n, false)

		n.mu.Lock()
		n.refusesDirectors = true
		n.mu.Unlock()
		knownTo(d, lb2())
		advance(5 * time.Second)
		wantMarked(t, "while the kernel rejects the addresses", n, false)
		n.mu.Lock()
		n.refusesDirectors = false
		n.mu.Unlock()
		advance(handoff.RetryInterval + time.Second)
		wantMarked(t, "when the guard knows them", n, true)
		if !slices.Equal(n.directors, []string{"02:00:00:00:00:0c"}) {
			t.Errorf("the guard knows %v", n.directors)
		}

		// An existing service stays, and follows its plan.
		d.SetPeers(peers.Rank{}, []peers.Peer{silent})
		d.Plans.Program(plantest.WithMarks(plantest.Plan(vip1, rs1, rs2)))
		advance(5 * time.Second)
		wantMarked(t, "after another peer joins", n, true)
		if got := len(n.fake.State().Destinations); got != 4 {
			t.Errorf("there are %d destinations, want 4", got)
		}
	})
}

func TestLoneDirectorMarksImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		d := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		d.Join(pool())
		d.Plans.Program(plantest.WithMarks(plantest.Plan(vip1, rs1)))
		d.SetPeers(peers.Rank{}, nil)
		advance(time.Second)
		wantMarked(t, "alone", n, true)
	})
}

func TestGuardFollowsPeerList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		d := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		d.Join(pool())
		third := lb2()
		third.Node, third.MAC, third.Live = "lb-3", "02:00:00:00:00:0a", false
		for _, tc := range []struct {
			when  string
			peers []peers.Peer
			want  []string
		}{
			{"alone", nil, []string{}},
			{"with one, live or not", []peers.Peer{third}, []string{"02:00:00:00:00:0a"}},
			{"with two", []peers.Peer{lb2(), third}, []string{"02:00:00:00:00:0a", "02:00:00:00:00:0c"}},
			{"when one left", []peers.Peer{lb2()}, []string{"02:00:00:00:00:0c"}},
		} {
			d.SetPeers(peers.Rank{}, tc.peers)
			advance(time.Second)
			if !slices.Equal(n.directors, tc.want) {
				t.Errorf("%s the guard knows %v, want %v", tc.when, n.directors, tc.want)
			}
		}
	})
}

// ownMAC is the address of newNode(11).
var ownMAC = gossip.MAC{2, 0, 0, 0, 0, 11}

func TestCandidacyWaitsForPeerGuards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		p := startGossiping(t, newNode(11), w, &fakeLeases{}, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.Join(pool())
		p.plan(vip2)
		knownTo(p, lb2())
		other := gossip.MAC{2, 0, 0, 0, 0, 77}
		member := func(directors []gossip.MAC) gossip.Member {
			return gossip.Member{
				Node: "lb-2", Liveness: statetest.Alive, LastSeen: time.Now(), State: gossip.State{MAC: lb2().MAC, Directors: directors},
			}
		}
		relayed, dead := member([]gossip.MAC{other}), member([]gossip.MAC{other})
		relayed.Relayed = true
		dead.Liveness.State = liveness.Dead
		want := func(when string, m gossip.Member, want Wait) {
			t.Helper()
			w.set(func(w *fakeGossip) { w.view = gossip.View{Members: []gossip.Member{m}} })
			advance(2 * evaluateInterval)
			got := p.waiting()
			if got.For != want || (want == WaitingForPeerGuard) != strings.Contains(got.Message, "lb-2") {
				t.Errorf("%s: waiting for %d (%s), want %d", when, got.For, got.Message, want)
			}
			if err := p.Ready(); err != nil {
				t.Errorf("%s: not ready: %v", when, err)
			}
		}
		advance(5 * time.Second)
		want("without marked services", member([]gossip.MAC{other}), WaitingForNothing)
		p.mu.Lock()
		p.desired[vip1] = struct{}{}
		p.mu.Unlock()
		p.Plans.Program(plantest.WithMarks(plantest.Plan(vip1, rs1)))
		advance(time.Second)
		want("unknown to a peer", member([]gossip.MAC{other}), WaitingForPeerGuard)
		want("unknown to a peer with an empty set", member([]gossip.MAC{}), WaitingForPeerGuard)
		want("with a peer that reports no set", member(nil), WaitingForNothing)
		want("with a relayed peer", relayed, WaitingForNothing)
		want("with a peer that is dead", dead, WaitingForNothing)
		want("known to the peer", member([]gossip.MAC{ownMAC, other}), WaitingForNothing)
		w.mu.Lock()
		defer w.mu.Unlock()
		if want := []gossip.MAC{{2, 0, 0, 0, 0, 12}}; !slices.Equal(w.state.Directors, want) {
			t.Errorf("published directors = %v, want %v", w.state.Directors, want)
		}
	})
}

// The API server may lack a peer's MAC address, for example during an outage.
func TestGuardLearnsMACFromGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		n := newNode(11)
		p := startGossiping(t, n, w, &fakeLeases{}, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.Join(pool())
		silent := lb2()
		silent.MAC = ""
		knownTo(p, silent)
		p.Plans.Program(plantest.WithMarks(plantest.Plan(vip1, rs1)))
		advance(5 * time.Second)
		wantMarked(t, "before the MAC address is known", n, false)
		w.set(func(w *fakeGossip) {
			w.view = gossip.View{Members: []gossip.Member{
				{Node: "lb-2", Liveness: statetest.Alive, LastSeen: time.Now(), State: gossip.State{MAC: lb2().MAC}},
				{Node: "lb-3", Liveness: statetest.Alive, LastSeen: time.Now(), State: gossip.State{MAC: "no MAC"}},
			}}
		})
		advance(5 * time.Second)
		wantMarked(t, "after gossip has delivered it", n, true)
		if !slices.Equal(n.directors, []string{lb2().MAC}) {
			t.Errorf("the guard knows %v", n.directors)
		}
	})
}
