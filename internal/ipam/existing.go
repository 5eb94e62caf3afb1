package ipam

import (
	"net/netip"
	"slices"
)

// This file decides about existing addresses: those in a Service's status that the Service does not
// hold, usually because another load balancer assigned them. Clients may use them.

// replaceable reports whether an existing address gives way to a new one. Some load balancers, such
// as that of K3s, publish the nodes' own addresses, which can never be VIPs. An address that is only on
// a node's interface may be a VIP that kube-vip has added, and will remove.
func (a Allocator) replaceable(addr netip.Addr) bool {
	return a.Reserved(addr) != "" && a.InNodeStatus(addr)
}

// adoptable returns the existing addresses that a Service must get or wait for: those in its ranges,
// unless it requests another address or, by our own annotation, another range.
func (a Allocator) adoptable(s *Service, family Family) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(ofFamily(s.Current, family)), func(addr netip.Addr) bool {
		allowed, _ := a.allowed(s.Service, addr)
		// The import can split a pool, so the range with the pool's name may lack some of its addresses.
		fits := s.ForeignRange || a.mayKeep(s, addr)
		if s.pinned(family) {
			fits = s.requests(addr)
		}
		return !allowed || !fits || a.replaceable(addr)
	})
}

// foreign returns an address that another load balancer assigned to a Service, that is in none of its
// ranges, and that must not be replaced.
func (a Allocator) foreign(s *Service, family Family) netip.Addr {
	for _, addr := range a.Outside(s.Service, ofFamily(s.Foreign, family)) {
		if _, holds := a.Claims[addr].holder(s.Service); !holds && !a.replaceable(addr) {
			return addr
		}
	}
	return netip.Addr{}
}

// awaited returns the existing addresses of a family that a Service waits for. They stay in its status meanwhile.
func (a Allocator) awaited(s *Service, family Family) []netip.Addr {
	addrs := a.adoptable(s, family)
	if foreign := a.foreign(s, family); foreign.IsValid() {
		addrs = append(addrs, foreign)
	}
	return addrs
}

// otherFamily divides the existing addresses of the families that published lacks. A dual-stack Service is adopted one
// family at a time, and its status is the only record of the other family's address.
func (a Allocator) otherFamily(s *Service, published []netip.Addr) (kept, abandoned []netip.Addr) {
	for _, addr := range s.Current {
		switch family := FamilyOf(addr); {
		case len(ofFamily(published, family)) > 0:
		case !slices.Contains(s.Families, family):
			abandoned = append(abandoned, addr)
		case slices.Contains(a.awaited(s, family), addr), a.hasSuccessor(s, addr):
			kept = append(kept, addr)
		default:
			abandoned = append(abandoned, addr)
		}
	}
	return kept, abandoned
}

// hasSuccessor reports whether a Service holds another address of the same family, which replaces addr once it is announced.
// It is false for an address inside the ranges, which another Service could get while this one still lists it.
func (a Allocator) hasSuccessor(s *Service, addr netip.Addr) bool {
	held := ofFamily(a.HeldBy(s.Service), FamilyOf(addr))
	offered, _ := a.allowed(s.Service, addr)
	assignable := offered && !a.replaceable(addr)
	return len(held) > 0 && !slices.Contains(held, addr) && !assignable
}

// replacement returns a warning if addr will replace an existing address in the Service's status.
func (a Allocator) replacement(s *Service, addr netip.Addr) []Problem {
	current := ofFamily(s.Current, FamilyOf(addr))
	held := func(addr netip.Addr) bool {
		_, holds := a.Claims[addr].holder(s.Service)
		return holds
	}
	if len(current) == 0 || slices.ContainsFunc(current, held) {
		return nil
	}
	problem := problemf(ReasonAnotherLoadBalancer, "%s replaces %s in the Service's status", addr, current[0])
	problem.Severity = Warning
	if a.replaceable(current[0]) {
		problem.Message += ", which is " + a.Reserved(current[0])
	}
	return []Problem{problem}
}
