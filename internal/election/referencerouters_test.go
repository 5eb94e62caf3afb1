package election

import (
	"slices"
	"testing"
	"time"
)

// The directors answer each other's probes, so there is no partition.
func TestAnObsoleteRouteMovesNothingWhileGossipIsBlocked(t *testing.T) {
	w := newFastWorld(1, 2, 1, 10*time.Millisecond)
	preferred := w.groups[0].parts[0]
	preferred.priority = 1
	w.network.blocked = true
	w.enableGossip()
	w.run(10 * duration)
	preferred.host.obsoleteRoute = true
	preferred.activations = 0
	w.run(time.Minute)
	if preferred.activations > 0 || !preferred.announces() {
		t.Errorf("the holder has lost the group, and got it back %d times: %v", preferred.activations, w.state())
	}
}

// A director that has restarted has never heard the other side, so it has no reason to refuse a request from there.
func TestACutOffDirectorDoesNotPreempt(t *testing.T) {
	const name = "holder,worker:first,server,router/management/nothing"
	cases := allPartitionCases()
	c := cases[slices.IndexFunc(cases, func(c partitionCase) bool { return c.String() == name })]
	for name, restarted := range map[string][]int{"the new holder restarts": {1}, "both restart": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			r := newPartitionRun(c)
			cutOff, connected := r.directors[0], r.directors[1]
			cutOff.priority = 1
			r.divide()
			r.run(recoveryBound)
			for _, i := range restarted {
				r.directors[i].crash()
				r.directors[i].node.start()
			}
			cutOff.activations = 0
			r.run(time.Minute)
			if cutOff.activations > 0 || !connected.announces() {
				t.Errorf("the cut-off director became active %d times: %v", cutOff.activations, r.state())
			}
			r.reunite()
			r.run(healingTime)
			if !cutOff.announces() {
				t.Errorf("the preferred director has not returned after the partition: %v", r.state())
			}
		})
	}
}
