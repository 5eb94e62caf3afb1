package election

import (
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
