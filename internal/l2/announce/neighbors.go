package announce

import (
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// maxRequesters bounds the pairs of VIP and neighbor that are remembered.
const maxRequesters = 1024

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
	nodes      []netip.Addr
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

func (c *neighborCache) setNodes(nodes []netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = ethernet.NormalizeAll(nodes)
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

// nodeTargets returns the nodes of the VIP's family.
func (c *neighborCache) nodeTargets(vip netip.Addr) []target {
	c.mu.Lock()
	defer c.mu.Unlock()
	var targets []target
	for _, node := range c.nodes {
		if ethernet.FamilyOf(node) == ethernet.FamilyOf(vip) && node != vip {
			targets = append(targets, target{addr: node})
		}
	}
	return targets
}
