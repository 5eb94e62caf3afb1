package election

import (
	"slices"
	"testing"
	"time"
)

// In each case the active director dies while the router is silent and the API server is unavailable. The
// standby is not cut off, although older evidence suggests that.
func TestOldRenewalsDoNotPreventATakeover(t *testing.T) {
	stopRouter := func(r *partitionRun) {
		for i := range r.network.neighbors {
			if r.network.neighbors[i].isRouter {
				r.network.neighbors[i].side = 2
			}
		}
	}
	disconnect := func(directors []*participant, disconnected bool) {
		for _, p := range directors {
			p.disconnected = disconnected
		}
	}
	blockGossip := func(r *partitionRun) {
		r.network.blocked = true
		r.run(20 * time.Second)
		disconnect(r.directors, true)
	}
	for _, tc := range []struct {
		name              string
		directors, active int
		before            func(*partitionRun)
	}{
		{"gossip is blocked", 2, 0, blockGossip},
		{"gossip is blocked, and the router fails earlier", 2, 0, func(r *partitionRun) {
			blockGossip(r)
			r.run(10 * time.Second)
			stopRouter(r)
			r.run(10 * time.Second)
		}},
		{"a dead holder's last renewal is read late", 3, 1, func(r *partitionRun) {
			stopRouter(r)
			r.run(5 * time.Second)
			disconnect(r.directors[1:], true)
			r.run(2 * time.Second)
			r.directors[0].crashNode()
			r.run(15 * time.Second)
			disconnect(r.directors, false)
			r.run(1200 * time.Millisecond)
			disconnect(r.directors, true)
			r.run(10 * time.Second)
		}},
		{"the standby was cut off from an earlier holder", 3, 1, func(r *partitionRun) {
			standby := r.directors[2]
			standby.host.unplugged, standby.host.side = true, 1
			r.run(15 * time.Second)
			disconnect(r.directors, true)
			r.directors[0].crashNode()
			r.run(10 * time.Second)
			standby.host.unplugged, standby.host.side = false, 0
			r.run(30 * time.Second)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newPartitionRun(partitionCase{directors: tc.directors, hasRouter: true, api: apiManagement, event: noEvent})
			tc.before(r)
			standbyAnnounces := func() bool { return slices.ContainsFunc(r.directors[tc.active+1:], (*participant).announces) }
			if !r.directors[tc.active].announces() || standbyAnnounces() {
				t.Fatalf("director %d is not the only active one: %v", tc.active, r.state())
			}
			stopRouter(r)
			r.directors[tc.active].crashNode()
			r.run(10 * time.Second)
			if !standbyAnnounces() {
				t.Errorf("no standby announces: %v", r.state())
			}
		})
	}
}
