package ipam

import (
	"iter"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// Mode determines which Services get addresses of a range.
type Mode int

const (
	// OnRequest is for Services that request one of the addresses, or the range by its name.
	OnRequest Mode = iota
	// Automatic is also for Services that request nothing.
	Automatic
)

// Source is a Service range: an entry in a DirectorPool's allow list that has addresses for
// Services.
type Source struct {
	// Pool is the name of the DirectorPool, Name that of the entry.
	Pool, Name string
	Mode       Mode
	// Addresses yields the addresses of a family in order, except those withheld. There may be too many to visit.
	Addresses func(Family) iter.Seq[netip.Addr]
	// Contains reports whether an address is in the range.
	Contains func(netip.Addr) bool
	// Withholds reports whether another entry keeps an address of the range for the Services that request it.
	// Nil means that none does.
	Withholds func(netip.Addr) bool
	// Reaches reports whether a node is on the network of an address. Nil means that all are reachable.
	Reaches func(netip.Addr) bool
	// Admits reports whether the entry selects the Service's namespace and labels.
	Admits func(types.NamespacedName) bool
	// Invalid is set if a part of the entry could not be parsed, so that the source lacks addresses.
	Invalid bool
}

// has reports whether the source has addresses of a family.
func (s Source) has(family Family) bool {
	for range s.Addresses(family) {
		return true
	}
	return false
}

func (s Source) reaches(addr netip.Addr) bool { return s.Reaches == nil || s.Reaches(addr) }

func (s Source) withholds(addr netip.Addr) bool { return s.Withholds != nil && s.Withholds(addr) }

// offers reports whether a Service that requests no address may get one of the source.
func (s Source) offers(to *Service) bool {
	return (to.Range == "" && s.Mode == Automatic || to.Range != "" && to.Range == s.Name) && s.Admits(to.Service)
}

// User is a VirtualServer that lists an address and was not created for a Service.
type User struct {
	Name    types.NamespacedName
	Created time.Time
}

// Allocator holds the inputs of allocation. Its methods do not modify them.
type Allocator struct {
	Claims map[netip.Addr]Claim
	// Held indexes Claims by holder. If it is nil, each lookup reads all Claims.
	Held map[types.NamespacedName][]netip.Addr
	// Sources are in order of preference.
	Sources []Source
	// Reserved describes an address that no Service may have, such as a node's. It returns "" for all others.
	Reserved func(netip.Addr) string
	// InNodeStatus reports whether the status of a Node lists an address.
	InNodeStatus func(netip.Addr) bool
	// Users returns the VirtualServers that are entitled to an address.
	Users func(netip.Addr) []User
	// Request returns the request of a Service, or nil if the Service is deleted or needs no address.
	Request func(types.NamespacedName) *Service
	// HasNamespace reports whether a namespace exists.
	HasNamespace func(string) bool
	// Occupied are addresses that directors would not announce, such as those of other hosts.
	Occupied map[netip.Addr]bool
	// ExternalIPs has the spec.externalIPs of each Service, whatever its type or class. Only Plan reads it.
	ExternalIPs [][]netip.Addr
	// FollowRanges replaces an address that a Service holds but does not request, once it has left all ranges.
	FollowRanges bool
	Now          time.Time

	// external holds the result of externalAddresses while a plan is computed.
	external map[netip.Addr]bool
}

// HeldBy returns the addresses of a Service, sorted.
func (a Allocator) HeldBy(name types.NamespacedName) []netip.Addr {
	if a.Held != nil {
		return sortedUnique(a.Held[name])
	}
	var held []netip.Addr
	for addr, claim := range a.Claims {
		if _, holds := claim.holder(name); holds {
			held = append(held, addr)
		}
	}
	return sortedUnique(held)
}

// avoids reports whether a Service should move off an occupied address. It waits for an address
// that clients know: the other host may be the load balancer or cluster that it is migrating from.
func (a Allocator) avoids(s *Service, addr netip.Addr) bool {
	return a.Occupied[addr] && !slices.Contains(s.Previous, addr)
}

// allowed reports whether a range offers the address to a Service, and whether clients can reach
// it.
func (a Allocator) allowed(service types.NamespacedName, addr netip.Addr) (allowed, reached bool) {
	for _, source := range a.Sources {
		if source.Contains(addr) && source.Admits(service) {
			allowed, reached = true, reached || source.reaches(addr)
		}
	}
	return allowed, reached
}

// Outside returns the addresses of a Service that no range offers to it any longer. The Service
// keeps them, unless FollowRanges applies.
func (a Allocator) Outside(service types.NamespacedName, addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(addr netip.Addr) bool {
		allowed, _ := a.allowed(service, addr)
		return allowed
	})
}

// poolOf returns the DirectorPool for an address that a Service takes: that of the address's holders,
// or else the first that has the address for the Service.
func (a Allocator) poolOf(s *Service, addr netip.Addr) string {
	if claim := a.Claims[addr]; len(claim.Holders) > 0 {
		return claim.Pool
	}
	for _, source := range a.Sources {
		if source.Contains(addr) && source.Admits(s.Service) {
			return source.Pool
		}
	}
	return ""
}

// offered reports whether a Service may get an address without requesting that address.
func (a Allocator) offered(s *Service, addr netip.Addr) bool {
	return slices.ContainsFunc(a.Sources, func(source Source) bool {
		return source.offers(s) && source.Contains(addr) && !source.withholds(addr)
	})
}

// inRequestedRange reports whether an address is in a range of the name that a Service requests.
func (a Allocator) inRequestedRange(s *Service, addr netip.Addr) bool {
	return s.Range != "" && slices.ContainsFunc(a.Sources, func(source Source) bool { return source.offers(s) && source.Contains(addr) })
}

// mayKeep reports whether the requested range lets a Service keep an address that it has or had. A Service
// that names a pool of another load balancer keeps its address as long as no range has that name.
func (a Allocator) mayKeep(s *Service, addr netip.Addr) bool {
	return s.Range == "" || a.inRequestedRange(s, addr) ||
		s.ForeignRange && !slices.ContainsFunc(a.Sources, func(source Source) bool { return source.offers(s) })
}

// isEdge reports whether an IPv4 address ends in 0 or 255, or an IPv6 address is the first of its /64.
// Clients and routers that assume another prefix length do not send there.
func isEdge(addr netip.Addr) bool {
	bytes := addr.AsSlice()
	if addr.Is4() {
		return bytes[3] == 0 || bytes[3] == 255
	}
	return !slices.ContainsFunc(bytes[8:], func(b byte) bool { return b != 0 })
}

// obstacle is why a Service cannot take an address.
type obstacle int

// The obstacles, in the order of their checks. A Service learns nothing about an address that it may not use.
const (
	none obstacle = iota
	notAllowed
	reservedAddress
	unreachable
	usedByServer
	reservedForAnother
	notShared
	full
	allPortsInUse
	// somePortsInUse is accepted if the Service can get nothing better.
	somePortsInUse
)

// obstacle returns why a Service cannot take an address that has the given claim.
func (a Allocator) obstacle(s *Service, addr netip.Addr, claim Claim) obstacle {
	allowed, reached := a.allowed(s.Service, addr)
	_, holds := claim.holder(s.Service)
	_, used := a.userOf(s, addr, claim)
	switch {
	case !allowed:
		return notAllowed
	case a.Reserved(addr) != "":
		return reservedAddress
	case !reached && !slices.Contains(s.Previous, addr):
		return unreachable
	case used:
		return usedByServer
	case a.reservedUntil(s, addr, claim).After(a.Now):
		return reservedForAnother
	case slices.ContainsFunc(claim.Holders, func(h Holder) bool { return h.Service != s.Service && !a.mayJoin(s, addr, claim, h) }):
		return notShared
	case !holds && len(claim.Holders) >= maxHolders:
		return full
	}
	switch len(claim.availablePorts(s, a.Now)) {
	case len(s.Ports):
		return none
	case 0:
		return allPortsInUse
	default:
		return somePortsInUse
	}
}

// userOf returns a VirtualServer that keeps a Service from an address. Directors reject a VirtualServer
// while another namespace holds its address, so such a VirtualServer gains no rights by waiting.
func (a Allocator) userOf(s *Service, addr netip.Addr, claim Claim) (User, bool) {
	former, _ := claim.former(s.Service)
	for _, user := range a.Users(addr) {
		namespace := user.Name.Namespace
		rejected := len(claim.Holders) > 0 && !slices.ContainsFunc(claim.Holders, func(h Holder) bool { return h.Service.Namespace == namespace })
		waited := namespace != s.Service.Namespace && claim.reservedFor(s.Service, a.Now) && !user.Created.After(former.Until)
		if !rejected && !waited {
			return user, true
		}
	}
	return User{}, false
}
