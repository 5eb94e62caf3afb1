package announce

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// tableTTL is how long a copy of the kernel's neighbor table is used.
	tableTTL = time.Second
	// nodeCopyTimeout is how long after a VIP's first announcement its copies for nodes may start. By then, a node
	// has found the new MAC address itself: see announceOffsets.
	nodeCopyTimeout = 40 * time.Second
	// maxNodeBroadcasts bounds the copies of one takeover and family for nodes whose MAC address is unknown. Every host
	// must process those, and a switch that suppresses ARP answers them itself.
	maxNodeBroadcasts = 2048
	// maxSmallFamily bounds the product of a family's nodes and VIPs up to which its copies are sent in the order of
	// the announcements, and before those of a larger family. At DefaultSpacing, that many take a second.
	maxSmallFamily = 1024
)

// directedQueue holds the directed announcements that are still unsent. They have a queue of their
// own so that the many neighbors of one VIP do not delay the broadcasts for other VIPs. It is not
// safe for concurrent use.
type directedQueue struct {
	// These are in order of precedence. Every node uses the API server's VIP, but most have cached no other.
	// A VIP that still waits in a queue is not added again, so a large takeover sends nodes few repetitions.
	clients, controlPlane, smallFamilies, nodes4, nodes6 targetQueue

	neighbors Neighbors
	table     map[netip.Addr]ethernet.MAC
	listedAt  time.Time
}

func (a *Announcer) newDirectedQueue() *directedQueue {
	q := &directedQueue{clients: newTargetQueue(a.directedTargets), controlPlane: newTargetQueue(a.nodeTargets), neighbors: a.cfg.Neighbors}
	nodeTargets := func(vip netip.Addr) []target { return q.limitBroadcasts(vip, a.nodeTargets(vip)) }
	q.smallFamilies = newTargetQueue(a.nodeTargets)
	q.nodes4 = newTargetQueue(nodeTargets)
	q.nodes6 = newTargetQueue(nodeTargets)
	return q
}

// inSmallFamily applies maxSmallFamily. The caller holds mu.
func (a *Announcer) inSmallFamily(vip netip.Addr) bool {
	family := ethernet.FamilyOf(vip)
	return a.neighbors.nodeCount(family)*a.vips.count[family] <= maxSmallFamily
}

// nodes returns the queue for the nodes of a VIP's family, if that is not small.
func (q *directedQueue) nodes(vip netip.Addr) *targetQueue {
	if vip.Is4() {
		return &q.nodes4
	}
	return &q.nodes6
}

// limitBroadcasts removes the nodes without a neighbor entry after maxNodeBroadcasts.
func (q *directedQueue) limitBroadcasts(vip netip.Addr, nodes []target) []target {
	if q.nodes(vip).broadcasts < maxNodeBroadcasts {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(node target) bool { return !q.table[node.addr].IsUnicast() })
}

// nodeCount returns the number of a family's nodes.
func (c *neighborCache) nodeCount(family ethernet.Family) (count int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range c.nodes {
		if ethernet.FamilyOf(node) == family {
			count++
		}
	}
	return count
}

// pending reports whether next may be called.
func (q *directedQueue) pending() bool { return q.firstPending() != nil }

func (q *directedQueue) firstPending() *targetQueue {
	// The few VIPs of one family must not wait for the many of the other.
	shorter, longer := &q.nodes4, &q.nodes6
	if len(longer.vips) < len(shorter.vips) {
		shorter, longer = longer, shorter
	}
	for _, queue := range []*targetQueue{&q.clients, &q.controlPlane, &q.smallFamilies, shorter, longer} {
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
	if to.mac.IsZero() {
		from.broadcasts++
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
	// broadcasts counts the recipients without a known MAC address since the queue was last empty.
	broadcasts int
}

func newTargetQueue(targetsOf func(netip.Addr) []target) targetQueue {
	return targetQueue{targetsOf: targetsOf, queued: map[netip.Addr]bool{}}
}

func (q *targetQueue) add(vip netip.Addr) {
	if len(q.vips) == 0 && len(q.targets) == 0 {
		q.broadcasts = 0
	}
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
