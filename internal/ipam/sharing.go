package ipam

import (
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// Port is a port of a Service, such as 80/TCP.
type Port string

// commonPort returns a port that is in both sorted lists, or "".
func commonPort(a, b []Port) Port {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == b[0]:
			return a[0]
		case a[0] < b[0]:
			a = a[1:]
		default:
			b = b[1:]
		}
	}
	return ""
}

func hasPort(sorted []Port, port Port) bool {
	_, found := slices.BinarySearch(sorted, port)
	return found
}

// availablePorts returns the ports that a Service can have on an address: those that it has there,
// and those that are neither used nor reserved by another Service.
func (c Claim) availablePorts(s *Service, now time.Time) []Port {
	own, _ := c.holder(s.Service)
	ports, used := slices.Clone(s.Ports), 0
	exclude := func(taken []Port) {
		if commonPort(ports, taken) != "" {
			ports = slices.DeleteFunc(ports, func(p Port) bool { return hasPort(taken, p) && !hasPort(own.Ports, p) })
		}
	}
	for _, h := range c.Holders {
		if h.Service != s.Service {
			exclude(h.Ports)
			used += len(h.Ports)
		}
	}
	for _, f := range c.HeldFor {
		// The clients of a deleted Service keep connecting to its ports for a while. Another tenant on the same address
		// must not receive them, so those ports stay reserved for GracePeriod.
		if len(c.Holders) > 0 && f.Service.Namespace != s.Service.Namespace && now.Sub(f.Until) < GracePeriod && !c.reservedFor(s.Service, now) {
			exclude(f.Ports)
		}
	}
	// Exceeding a limit must not take down the ports that already work, so the Service keeps those and gets no others.
	if s.Frozen || used+len(ports) > maxAddressPorts {
		return slices.DeleteFunc(ports, func(p Port) bool { return !hasPort(own.Ports, p) })
	}
	return ports
}

// PortCount returns the largest number of ports that a Service can have on one of its addresses.
func (a Allocator) PortCount(s *Service) int {
	count := 0
	for _, addr := range a.HeldBy(s.Service) {
		count = max(count, len(a.Claims[addr].availablePorts(s, a.Now)))
	}
	return count
}

// allows reports whether the Service shares its key with a namespace.
func (s *Service) allows(namespace string) bool {
	if s.ShareWith == nil || namespace == s.Service.Namespace {
		return true
	}
	_, listed := slices.BinarySearch(s.ShareWith, namespace)
	return listed
}

// sharesKey reports whether two Services have one sharing key, and each allows the other's namespace.
func (s *Service) sharesKey(other *Service) bool {
	return other != nil && s.Share != "" && s.Share == other.Share && s.allows(other.Service.Namespace) && other.allows(s.Service.Namespace)
}

// sharesKeyWith is sharesKey for the holder of an address.
func (a Allocator) sharesKeyWith(s *Service, h Holder) bool {
	return s.Share != "" && s.Share == h.Share && (h.Service.Namespace == s.Service.Namespace || s.sharesKey(a.Request(h.Service)))
}

// mayJoin reports whether a Service may use an address beside one of its holders, ports aside.
func (a Allocator) mayJoin(s *Service, addr netip.Addr, claim Claim, h Holder) bool {
	return claim.reservedFor(s.Service, a.Now) || h.Service.Namespace == s.Service.Namespace && s.mentions(addr) || a.sharesKeyWith(s, h)
}

// compatible reports whether two waiting Services can both take an address, in either order.
func (a Allocator) compatible(s, other *Service, addr netip.Addr) bool {
	claim := a.Claims[addr]
	reserved := claim.reservedFor(s.Service, a.Now)
	otherReserved := claim.reservedFor(other.Service, a.Now)
	sameNamespace := s.Service.Namespace == other.Service.Namespace
	bothWantIt := (reserved || s.mentions(addr)) && (otherReserved || other.mentions(addr))
	sharedBefore := reserved && otherReserved
	mayShare := sameNamespace && bothWantIt || sharedBefore || s.sharesKey(other)
	return mayShare && commonPort(s.Ports, other.Ports) == ""
}

// reservedUntil returns the end of the reservations that keep a Service from an address without
// holders. The result is not after a.Now if there are none.
func (a Allocator) reservedUntil(s *Service, addr netip.Addr, claim Claim) time.Time {
	var end time.Time
	if len(claim.Holders) > 0 || claim.reservedFor(s.Service, a.Now) {
		return end
	}
	for _, f := range claim.HeldFor {
		until := f.Until.Add(GracePeriod)
		if s.mentions(addr) {
			until = f.Until.Add(ReservationPeriod)
		}
		if until.After(a.Now) && until.After(end) && a.isolates(s, f.Service) && a.mayReturn(f.Service, addr) {
			end = until
		}
	}
	return end
}

// isolates reports whether a Service must not inherit the clients of a former holder: they belong to
// different tenants, which have not agreed on a sharing key.
func (a Allocator) isolates(s *Service, former types.NamespacedName) bool {
	return former.Namespace != s.Service.Namespace && !s.sharesKey(a.Request(former))
}

// mayReturn reports whether a former holder could still need an address.
func (a Allocator) mayReturn(service types.NamespacedName, addr netip.Addr) bool {
	return a.HasNamespace(service.Namespace) && len(ofFamily(a.HeldBy(service), FamilyOf(addr))) == 0
}

// SoleHolders returns the Services with a sharing key that have an address to themselves. Whether they
// report ReasonNotShared depends on the other Services with that key.
func (a Allocator) SoleHolders(key string) []types.NamespacedName {
	var names []types.NamespacedName
	for _, claim := range a.Claims {
		if len(claim.Holders) == 1 && claim.Holders[0].Share == key {
			names = append(names, claim.Holders[0].Service)
		}
	}
	return names
}

// separatedFrom returns a Service that has the sharing key of s but another address, unless both
// have requested their addresses.
func (a Allocator) separatedFrom(s *Service, addr netip.Addr) (peer *Service, at netip.Addr) {
	if s.Share == "" || len(a.Claims[addr].Holders) > 1 {
		return nil, at
	}
	for other, claim := range a.Claims {
		if other == addr || FamilyOf(other) != FamilyOf(addr) || at.IsValid() && at.Less(other) {
			continue
		}
		for _, h := range claim.Holders {
			if h.Share != s.Share || h.Service == s.Service {
				continue
			}
			if request := a.Request(h.Service); s.sharesKey(request) && (!s.requests(addr) || !request.pinned(FamilyOf(addr))) {
				peer, at = request, other
			}
		}
	}
	return peer, at
}
