package announce

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// maxRequesters bounds the pairs of VIP and neighbor that are remembered.
	maxRequesters = 1024
	// lookupTTL is how long a result from the kernel's neighbor table is cached.
	lookupTTL = time.Second
)

// requester is a neighbor that has requested the MAC address of a VIP.
type requester struct{ vip, addr netip.Addr }

// target is the recipient of a directed announcement. Its mac is zero if unknown. Its addr is
// zero for another director.
type target struct {
	addr netip.Addr
	mac  ethernet.MAC
}

// neighborCache tracks the neighbors that may have cached a VIP: the gateways and recent requesters.
// It is safe for concurrent use.
type neighborCache struct {
	mu         sync.Mutex
	gateways   []netip.Addr
	directors  []ethernet.MAC
	requesters *lruMap[requester, ethernet.MAC]
}

func newNeighborCache() *neighborCache {
	return &neighborCache{requesters: newLRUMap[requester, ethernet.MAC](maxRequesters)}
}

func (c *neighborCache) setGateways(gateways []netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gateways = ethernet.NormalizeAll(gateways)
}

func (c *neighborCache) setDirectors(macs []ethernet.MAC) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.directors = macs
}

func (c *neighborCache) record(r requester, mac ethernet.MAC) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requesters.set(r, mac)
}

// retain removes the requesters of VIPs that are no longer held.
func (c *neighborCache) retain(held func(netip.Addr) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requesters.removeFunc(func(r requester) bool { return !held(r.vip) })
}

// targets returns the gateways of the VIP's family, followed by its other requesters and the directors.
func (c *neighborCache) targets(vip netip.Addr) []target {
	c.mu.Lock()
	defer c.mu.Unlock()
	var targets []target
	var added []netip.Addr
	for _, gateway := range c.gateways {
		if ethernet.FamilyOf(gateway) == ethernet.FamilyOf(vip) && gateway != vip && !slices.Contains(added, gateway) {
			mac, _ := c.requesters.get(requester{vip, gateway})
			targets, added = append(targets, target{gateway, mac}), append(added, gateway)
		}
	}
	for r, mac := range c.requesters.all {
		if r.vip == vip && !slices.Contains(added, r.addr) {
			targets = append(targets, target{r.addr, mac})
		}
	}
	for _, mac := range c.directors {
		targets = append(targets, target{mac: mac})
	}
	return targets
}

// directedQueue holds the directed announcements that are still unsent. They have a queue of their
// own so that the many neighbors of one VIP do not delay the broadcasts for other VIPs. It is not
// safe for concurrent use.
type directedQueue struct {
	neighbors Neighbors
	lookups   map[netip.Addr]lookup
	// vips is a FIFO queue without duplicates, and queued is its set.
	vips   []netip.Addr
	queued map[netip.Addr]bool
	// targets are the remaining recipients for the current VIP.
	current netip.Addr
	targets []target
}

type lookup struct {
	mac ethernet.MAC
	at  time.Time
}

func newDirectedQueue(neighbors Neighbors) *directedQueue {
	return &directedQueue{neighbors: neighbors, queued: map[netip.Addr]bool{}, lookups: map[netip.Addr]lookup{}}
}

func (q *directedQueue) add(vip netip.Addr) {
	if !q.queued[vip] {
		q.queued[vip] = true
		q.vips = append(q.vips, vip)
	}
}

// pending reports whether next may be called. It gets a VIP's recipients from targetsOf.
func (q *directedQueue) pending(targetsOf func(netip.Addr) []target) bool {
	for len(q.targets) == 0 && len(q.vips) > 0 {
		q.current, q.vips = q.vips[0], q.vips[1:]
		delete(q.queued, q.current)
		q.targets = targetsOf(q.current)
	}
	return len(q.targets) > 0
}

// next removes and returns the next announcement. It may block to look up the recipient's MAC address.
func (q *directedQueue) next(ctx context.Context, now time.Time) (netip.Addr, target) {
	to := q.targets[0]
	q.targets = q.targets[1:]
	if to.mac.IsZero() && q.neighbors != nil {
		to.mac = q.lookup(ctx, to.addr, now)
	}
	return q.current, to
}

func (q *directedQueue) lookup(ctx context.Context, addr netip.Addr, now time.Time) ethernet.MAC {
	if cached, ok := q.lookups[addr]; ok && now.Sub(cached.at) < lookupTTL {
		return cached.mac
	}
	mac, ok := q.neighbors.Lookup(ctx, addr)
	if !ok || !mac.IsUnicast() {
		mac = ethernet.MAC{}
	}
	q.lookups[addr] = lookup{mac, now}
	return mac
}
