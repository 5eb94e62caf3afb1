package virtualserver

import (
	"context"
	"time"
)

const (
	// busyLook is how often a status that waits asks whether the director is still busy.
	busyLook = 100 * time.Millisecond
	// busyMost is how long one status waits for that: a director that is always busy still reports.
	busyMost = time.Second
)

// giveWay waits while the director has many VIPs to change in the kernel. Statuses would take most of a
// small node's processors from that, and be outdated a moment later.
func (r *Reporter) giveWay(ctx context.Context) {
	for waited := time.Duration(0); waited < busyMost && r.Busy != nil && r.Busy(); waited += busyLook {
		select {
		case <-ctx.Done():
			return
		case <-time.After(busyLook):
		}
	}
}
