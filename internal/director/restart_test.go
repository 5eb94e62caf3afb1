package director

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestCheckpointOfAnotherPoolProvidesNoPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		first := active(t, &fakeLeases{}, dir)
		first.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
		first.stop()
		for name, want := range map[string]int{"default": 1, "other": 0} {
			d := newUnobserved(Config{Kernel: first.node, StateDir: dir})
			d.Join(state.Pool{Name: name})
			d.load(t.Context())
			if got := d.peers.Snapshot().Restored; len(got) != want {
				t.Errorf("pool %s: restored peers = %v, want %d", name, got, want)
			}
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			d.Plans.Run(ctx) // Stops the worker's queue.
		}
	})
}

// A live peer that gossip never reaches delays the announcements by half a second.
func TestRestartWaitsOnlyForReachablePeers(t *testing.T) {
	for name, tc := range map[string]struct {
		peer  peers.Peer
		keys  [][]byte
		waits bool
	}{
		"a live peer": {peers.Peer{Node: "lb-2", Live: true}, [][]byte{keylist.NewKey()}, true},
		"a dead peer": {peers.Peer{Node: "lb-2"}, [][]byte{keylist.NewKey()}, false},
		"no keys":     {peers.Peer{Node: "lb-2", Live: true}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, dir := &fakeLeases{}, t.TempDir()
				p := startGossipingMember(t, &fakeGossip{}, l, dir)
				if tc.keys != nil {
					p.SetGossipKeys(tc.keys)
				}
				p.plan(vip1)
				p.SetPeers(peers.Rank{}, []peers.Peer{tc.peer})
				advance(15 * time.Second)
				if !p.leads(0) {
					t.Fatal("it is not active")
				}
				// A killed process releases nothing.
				l.setUnavailable(true)
				p.stop()
				l.setUnavailable(false)
				again := startGossiping(t, p.node, &fakeGossip{}, l, dir)
				advance(200 * time.Millisecond)
				if again.leads(0) == tc.waits {
					t.Errorf("after 200 ms it is active: %t", again.leads(0))
				}
				advance(500 * time.Millisecond)
				if !again.leads(0) {
					t.Error("the director does not resume its group")
				}
			})
		})
	}
}

func TestRestartedDirectorKeepsItsCheckpointComplete(t *testing.T) {
	onePlan := func(p *process) { p.Plans.Program(plantest.Plan(vip1, rs1)) }
	onePlanThenSynced := func(p *process) {
		onePlan(p)
		advance(300 * time.Millisecond)
		p.Synced("default")
	}
	noPeers := func(p *process) { p.SetPeers(peers.Rank{}, nil) }
	for name, tc := range map[string]struct {
		deliver             func(*process)
		wait                time.Duration
		wantKeys, wantPeers int
	}{
		"nothing":                       {func(*process) {}, time.Second, 2, 1},
		"one of two plans":              {onePlan, time.Second, 2, 1},
		"all plans before the peers":    {onePlanThenSynced, time.Second, 1, 1},
		"peers, and then an API outage": {noPeers, checkpointDelay + time.Second, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, dir := &fakeLeases{}, t.TempDir()
				first := active(t, l, dir)
				first.plan(vip2)
				first.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
				advance(5 * time.Second)
				first.stop()
				check := func(when string) {
					c := checkpoint.NewStore(dir, slog.Default()).Load()
					if len(c.Keys) != tc.wantKeys || len(c.Peers) != tc.wantPeers {
						t.Errorf("%s: %d VIPs and %d peers, want %d and %d", when, len(c.Keys), len(c.Peers), tc.wantKeys, tc.wantPeers)
					}
				}

				again := start(t, "lb-1", first.node, l, dir)
				synctest.Wait()
				tc.deliver(again)
				advance(tc.wait)
				check("while it runs")
				again.stop()
				check("after it has stopped")
			})
		})
	}
}
