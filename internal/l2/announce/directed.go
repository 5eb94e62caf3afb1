package announce

import (
	"context"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// tableTTL is how long a copy of the kernel's neighbor table is used.
	tableTTL = time.Second
	// nodeCopyTimeout is how long after a VIP's first announcement its copies for nodes may start. By then, a node
	// has found the new MAC address itself: see announceOffsets.
	nodeCopyTimeout = 40 * time.Second
)

// directedQueue holds the directed announcements that are still unsent. They have a queue of their
// own so that the many neighbors of one VIP do not delay the broadcasts for other VIPs. It is not
// safe for concurrent use.
type directedQueue struct {
	// These are in order of precedence. Every node uses the API server's VIP, but most have cached no other.
	// A VIP that still waits in a queue is not added again, so a large takeover sends nodes few repetitions.
	clients, controlPlane, nodes targetQueue

	neighbors Neighbors
	table     map[netip.Addr]ethernet.MAC
	listedAt  time.Time
}

// pending reports whether next may be called.
func (q *directedQueue) pending() bool { return q.firstPending() != nil }

func (q *directedQueue) firstPending() *targetQueue {
	for _, queue := range []*targetQueue{&q.clients, &q.controlPlane, &q.nodes} {
		if queue.pending() {
			return queue
		}
	}
	return nil
}

// next removes and returns the next announcement. It may block to look up the recipient's MAC address.
func (q *directedQueue) next(ctx context.Context, now time.Time) (netip.Addr, target) {
	from := q.firstPending()
	to := from.targets[0]
	from.targets = from.targets[1:]
	if to.mac.IsZero() && q.neighbors != nil {
		to.mac = q.lookup(ctx, to.addr, now)
	}
	return from.current, to
}

func (q *directedQueue) lookup(ctx context.Context, addr netip.Addr, now time.Time) ethernet.MAC {
	if now.Sub(q.listedAt) >= tableTTL {
		q.table = q.neighbors.List(ctx)
		q.listedAt = now
	}
	if mac := q.table[addr]; mac.IsUnicast() {
		return mac
	}
	return ethernet.MAC{}
}

// targetQueue expands one VIP at a time into its recipients.
type targetQueue struct {
	targetsOf func(vip netip.Addr) []target
	// vips is a FIFO queue without duplicates, and queued is its set.
	vips   []netip.Addr
	queued map[netip.Addr]bool
	// targets are the remaining recipients for the current VIP.
	current netip.Addr
	targets []target
}

func newTargetQueue(targetsOf func(netip.Addr) []target) targetQueue {
	return targetQueue{targetsOf: targetsOf, queued: map[netip.Addr]bool{}}
}

func (q *targetQueue) add(vip netip.Addr) {
	if !q.queued[vip] {
		q.queued[vip] = true
		q.vips = append(q.vips, vip)
	}
}

// pending reports whether targets has a recipient.
func (q *targetQueue) pending() bool {
	for len(q.targets) == 0 && len(q.vips) > 0 {
		q.current, q.vips = q.vips[0], q.vips[1:]
		delete(q.queued, q.current)
		q.targets = q.targetsOf(q.current)
	}
	return len(q.targets) > 0
}
