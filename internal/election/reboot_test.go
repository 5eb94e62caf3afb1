package election

import (
	"testing"
	"time"
)

// A director that is no candidate yet, as while one health check is pending, can serve its other VIPs.
func TestRebootedHolderResumesIfNoPeerCanServe(t *testing.T) {
	const margin = 200 * time.Millisecond
	for name, tc := range map[string]struct {
		standbyReturns bool
		limit          time.Duration
	}{
		"the standby has rebooted too": {true, peersKnownAfter + margin},
		"the standby stays off":        {false, peersKnownAfter + duration + margin},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFastWorld(1, 2, 1, 10*time.Millisecond)
			w.staleFor = time.Minute
			w.enableGossip()
			w.run(4 * duration)
			holder := w.groups[0].announcers()[0]
			for _, n := range w.nodes {
				n.crashNode()
			}
			w.run(4 * time.Second)
			for _, n := range w.nodes {
				if n == holder.node || tc.standbyReturns {
					n.boot()
				}
			}
			w.run(tc.limit)
			if !holder.announces() {
				t.Errorf("the holder does not announce after %s: %v", tc.limit, w.state())
			}
		})
	}
}

func TestRebootedHolderLeavesTheLeaseToASuccessorWithoutGossip(t *testing.T) {
	w := newFastWorld(1, 2, 1, 10*time.Millisecond)
	w.staleFor = time.Minute
	w.network.blocked = true
	w.enableGossip()
	w.run(4 * duration)
	holder := w.groups[0].announcers()[0]
	holder.crashNode()
	w.setOutage(true)
	w.run(4 * duration)
	w.setOutage(false)
	holder.activations = 0
	holder.boot()
	w.run(2 * candidateAfter)
	if holder.activations > 0 || len(w.groups[0].announcers()) != 1 {
		t.Errorf("the rebooted holder became active %d times: %v", holder.activations, w.state())
	}
}
