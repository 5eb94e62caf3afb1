package ipam

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
)

const (
	// maxWork limits the work that one plan spends on the requests of a namespace. A unit takes some
	// tens of nanoseconds.
	maxWork = 4_000_000
	// checkCost is the work of checking one address for one request, without its ports.
	checkCost = 40
)

// candidates lists the addresses that a need can have, given the holders that stay.
// It accounts for work by namespace, so that the requests of one tenant cannot delay those of
// another for long.
type candidates struct {
	allocator Allocator
	// claims are the projected claims.
	claims map[netip.Addr]Claim
	// planned are the needs that have been placed, by address.
	planned map[netip.Addr][]*need
	// byKey are the addresses on which a Service with a sharing key stays or has been placed.
	byKey map[string][]netip.Addr
	// work is the work spent so far, and payer the namespace whose need is being placed.
	work  map[string]int
	payer string
}

// spend accounts for work, and reports whether the paying namespace is within its limit.
func (c *candidates) spend(units int) bool {
	c.work[c.payer] += units
	return c.work[c.payer] <= maxWork
}

func (c *candidates) addKey(key string, addr netip.Addr) {
	if key != "" && !slices.Contains(c.byKey[key], addr) {
		c.byKey[key] = append(c.byKey[key], addr)
	}
}

// check returns the obstacle between a need and an address, ignoring the other needs.
func (c *candidates) check(n *need, addr netip.Addr) obstacle {
	claim := c.claims[addr]
	cost := checkCost + len(n.requested)/8 + len(claim.HeldFor) + len(n.request.Ports)*(1+len(claim.Holders))
	for _, h := range claim.Holders {
		cost += len(h.Ports)
	}
	if !c.spend(cost) {
		return full
	}
	return c.allocator.obstacle(n.request, addr, claim)
}

// usable yields the addresses of a list that have no obstacle.
func (c *candidates) usable(n *need, addrs []netip.Addr) iter.Seq[netip.Addr] {
	return func(yield func(netip.Addr) bool) {
		for _, addr := range addrs {
			if !c.spend(1) || c.check(n, addr) == none && !yield(addr) {
				return
			}
		}
	}
}

// explicit returns the addresses that a need has had or requests, or else those of its sharing key.
func (c *candidates) explicit(n *need) []netip.Addr {
	if len(n.requested) == 0 {
		return slices.Concat(n.previous, c.shared(n))
	}
	if !c.spend(4 * len(n.requested)) {
		return nil
	}
	// A free address comes before an address whose holder has yet to release it.
	addrs, leaving := slices.Clone(n.previous), []netip.Addr(nil)
	for _, addr := range n.requested {
		if len(c.allocator.Claims[addr].Holders) > len(c.claims[addr].Holders) {
			leaving = append(leaving, addr)
		} else {
			addrs = append(addrs, addr)
		}
	}
	return append(addrs, leaving...)
}

// shared returns the addresses on which a need would join a Service with its sharing key.
func (c *candidates) shared(n *need) []netip.Addr {
	var addrs []netip.Addr
	s := n.request
	if s.Malformed {
		return nil
	}
	for _, addr := range c.byKey[s.Share] {
		if !c.spend(checkCost) {
			break
		}
		permitted := s.followsKey() || c.allocator.offered(s, addr)
		if FamilyOf(addr) != n.family || c.allocator.avoids(s, addr) || !permitted {
			continue
		}
		if len(c.claims[addr].Holders) > 0 || slices.ContainsFunc(c.planned[addr], func(other *need) bool { return s.sharesKey(other.request) }) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// unplanned returns the best address of a need's ranges on which no need has been placed.
func (c *candidates) unplanned(n *need) netip.Addr {
	var second netip.Addr
	for _, from := range n.supplies {
		for from.next < len(from.addrs) && len(c.planned[from.addrs[from.next]]) > 0 {
			from.next++
		}
		for _, addr := range from.addrs[from.next:] {
			if !c.spend(1) {
				return second
			}
			if len(c.planned[addr]) > 0 || c.check(n, addr) != none {
				continue
			}
			if c.allocator.Claims[addr].isFree(c.allocator.Now) && !c.allocator.external[addr] {
				return addr
			}
			second = cmp.Or(second, addr) // A later range may have a free address.
			break
		}
	}
	return second
}

// conflicts returns the placed needs that must leave an address before n can have it.
func (c *candidates) conflicts(n *need, addr netip.Addr) []*need {
	var conflicts []*need
	holders, ports := 1, len(n.request.Ports)
	for _, h := range c.claims[addr].Holders {
		holders, ports = holders+1, ports+len(h.Ports)
	}
	for _, other := range c.planned[addr] {
		c.spend(4 + len(n.request.Ports) + len(other.request.Ports) + (len(n.requested)+len(other.requested))/8)
		if holders < maxHolders && ports+len(other.request.Ports) <= maxAddressPorts && c.allocator.compatible(n.request, other.request, addr) {
			holders, ports = holders+1, ports+len(other.request.Ports)
		} else {
			conflicts = append(conflicts, other)
		}
	}
	return conflicts
}
