package director

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestCheckpointOfAnotherPoolProvidesNoPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		first := active(t, &fakeLeases{}, dir)
		first.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
		first.stop()
		for name, want := range map[string]int{"default": 1, "other": 0} {
			d := New(Config{Kernel: first.node, StateDir: dir, Changed: func(netstate.Key) {}, SiteChanged: func() {}, Log: slog.New(slog.DiscardHandler)})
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
