package ipam

import (
	"net/netip"
	"slices"
)

// This file decides about the addresses in spec.externalIPs, where Gateway controllers request theirs. The field also
// has other uses, such as the public address of a router, so it never moves a Service or leaves it without an address.

// requestedExternal returns the external IP that a Service gets if it is available and the Service has had no address
// of the family. Any other request takes precedence.
func (a Allocator) requestedExternal(s *Service, family Family) netip.Addr {
	if s.pinned(family) || s.Malformed {
		return netip.Addr{}
	}
	for _, addr := range ofFamily(s.External, family) {
		if allowed, _ := a.allowed(s.Service, addr); allowed && a.mayKeep(s, addr) && !a.avoids(s, addr) {
			return addr
		}
	}
	return netip.Addr{}
}

// externalAddresses returns the addresses that are assigned last, because kube-proxy sends their internal clients to
// the Service that lists them. Any tenant can list any address, so a Service counts with one of each family.
func (a Allocator) externalAddresses() map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, listed := range a.ExternalIPs {
		for _, family := range []Family{IPv4, IPv6} {
			addrs := ofFamily(listed, family)
			if i := slices.IndexFunc(addrs, a.inAnyRange); i >= 0 {
				all[addrs[i]] = true
			}
		}
	}
	return all
}

// ignoredExternal returns a warning for the first external IP that is not among the addresses of a Service.
func (a Allocator) ignoredExternal(s *Service, has []netip.Addr) []Problem {
	i := slices.IndexFunc(s.External, func(addr netip.Addr) bool { return !slices.Contains(has, addr) })
	if i < 0 {
		return nil
	}
	addr := s.External[i]
	problem := problemf(ReasonRequestIgnored, "the Service does not get %s from spec.externalIPs: %s", addr, a.whyNotExternal(s, addr))
	problem.Severity = Warning
	return []Problem{problem}
}

func (a Allocator) whyNotExternal(s *Service, addr netip.Addr) string {
	switch {
	case !slices.Contains(s.Families, FamilyOf(addr)):
		return "spec.ipFamilies lacks its family"
	case a.obstacle(s, addr, a.Claims[addr]) != none:
		return a.refusal(s, addr).Message
	case a.Occupied[addr]:
		return "another host answers for it, as all nodes do if kube-proxy runs in ipvs mode without strictARP"
	case s.pinned(FamilyOf(addr)) || !a.mayKeep(s, addr):
		return "it requests another address or range"
	default:
		return "it has one address of each family, and keeps it; to move it, use the annotation lvs-operator.io/addresses"
	}
}
