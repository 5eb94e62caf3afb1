package ipam

import (
	"net/netip"
	"slices"
)

// supply lists the addresses of one source and family that a Service can get without requesting them.
type supply struct {
	source Source
	// addrs are in order of preference: free addresses, reserved ones, external IPs of Services, and those that
	// holders are giving up.
	addrs []netip.Addr
	// reserved is the reserved subset of addrs.
	reserved []netip.Addr
	// next is an index into addrs. All addresses before it are assigned in the plan.
	next int
	// reachable is set if a node is on the network of any address. Unreachable is an address for which none is.
	reachable   bool
	unreachable netip.Addr
	// unusable describes the first address that no Service may have, such as a node's.
	unusable string
	// occupied is the first other address that another host answers for.
	occupied netip.Addr
}

// newSupply lists the addresses that have no holder in the projected claims. It stops after enough
// free addresses, because an IPv6 range is too large to list.
func (a Allocator) newSupply(source Source, family Family, projected map[netip.Addr]Claim, enough int) *supply {
	s := &supply{source: source}
	var external, leaving []netip.Addr
	for addr := range source.Addresses(family) {
		if !source.reaches(addr) {
			if !s.unreachable.IsValid() {
				s.unreachable = addr
			}
			continue
		}
		s.reachable = true
		owner := a.Reserved(addr)
		if owner != "" && s.unusable == "" {
			s.unusable = addr.String() + " is " + owner
		}
		if owner == "" && a.Occupied[addr] && !s.occupied.IsValid() {
			s.occupied = addr
		}
		switch {
		case len(projected[addr].Holders) > 0, isEdge(addr), a.Occupied[addr], owner != "", len(a.Users(addr)) > 0:
		case a.external[addr] && len(a.Claims[addr].Holders) == 0 && projected[addr].isFree(a.Now):
			external = append(external, addr)
		case !projected[addr].isFree(a.Now):
			s.reserved = append(s.reserved, addr)
		case len(a.Claims[addr].Holders) > 0:
			leaving = append(leaving, addr)
		default:
			s.addrs = append(s.addrs, addr)
		}
		if len(s.addrs) >= enough {
			break
		}
	}
	s.addrs = slices.Concat(s.addrs, s.reserved, external, leaving)
	return s
}

// Free returns how many more addresses a source can give to Services that do not request them, in the scarcer of its
// families. An address that is reserved for a deleted Service counts, because a Service of that namespace can get it.
// A family whose network no node is on is not exhausted, so it does not hide the other.
// Counting stops at limit, and exact is then false.
func (a Allocator) Free(source Source, limit int) (free int, exact bool) {
	var counts []int
	reachable := false
	for _, family := range []Family{IPv4, IPv6} {
		s := a.newSupply(source, family, a.Claims, limit)
		reachable = reachable || s.reachable
		if s.reachable && len(s.addrs) < limit {
			counts = append(counts, len(sortedUnique(s.addrs))) // The ranges of a source can overlap.
		}
	}
	switch {
	case len(counts) > 0:
		return slices.Min(counts), true
	case reachable:
		return limit, false
	default:
		return 0, true
	}
}
