// Package ipam allocates addresses to Services of type LoadBalancer. It does no I/O. Start with
// Allocator.Next, which returns the next write for one Service, and Allocator.Plan, which matches
// all waiting requests to addresses.
//
// Both depend only on stored objects, so a manager can stop between any two writes. Each address
// has at most one AddressClaim, which is written before anything else and so decides every race.
package ipam

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	// ReservationPeriod is how long an address stays reserved for a deleted Service, so that a
	// reinstalled application gets the same address.
	ReservationPeriod = 24 * time.Hour
	// GracePeriod is how long a reservation holds against another namespace that has no other
	// address left, or that shares the address and wants the port. It is short, because a namespace
	// could otherwise block a whole range for a day by creating and deleting Services.
	GracePeriod = 15 * time.Minute
	// maxHolders limits both the holders and the former holders in an AddressClaim.
	maxHolders = 64
	// maxAddressPorts limits the ports of all holders of an address, and those of all former holders.
	// It keeps an AddressClaim far below the API server's size limit.
	maxAddressPorts = 8192
)

// Holder is a Service that has an address.
type Holder struct {
	Service types.NamespacedName
	// UID distinguishes the Service from an earlier one of the same name.
	UID types.UID
	// Ports are the Service's ports on the address, sorted. No other holder has them.
	Ports []Port
	// Share is the sharing key.
	Share string
	// Range is the name of the range that the Service requested when it got the address.
	Range string
}

func (h Holder) equal(other Holder) bool {
	return h.Service == other.Service && h.UID == other.UID && h.Share == other.Share && h.Range == other.Range && slices.Equal(h.Ports, other.Ports)
}

// Claim is the content of an AddressClaim.
type Claim struct {
	// Pool is the DirectorPool whose directors announce the address.
	Pool    string
	Holders []Holder
	// HeldFor are the deleted Services for which the address is reserved, oldest first.
	HeldFor []Former
}

// Former is a Service that held an address until the given time.
type Former struct {
	Service types.NamespacedName
	Until   time.Time
	// Ports are the ports that it had, sorted.
	Ports []Port
}

// isFree reports whether the address has neither a holder nor a reservation.
func (c Claim) isFree(now time.Time) bool {
	return len(c.Holders) == 0 && !slices.ContainsFunc(c.HeldFor, func(f Former) bool { return now.Sub(f.Until) < ReservationPeriod })
}

// holder returns the entry of a Service among the holders.
func (c Claim) holder(service types.NamespacedName) (Holder, bool) {
	if i := slices.IndexFunc(c.Holders, func(h Holder) bool { return h.Service == service }); i >= 0 {
		return c.Holders[i], true
	}
	return Holder{}, false
}

// former returns the entry of a Service among the former holders, even an expired one.
func (c Claim) former(service types.NamespacedName) (Former, bool) {
	if i := slices.IndexFunc(c.HeldFor, func(f Former) bool { return f.Service == service }); i >= 0 {
		return c.HeldFor[i], true
	}
	return Former{}, false
}

// reservedFor reports whether the address is still reserved for a Service.
func (c Claim) reservedFor(service types.NamespacedName, now time.Time) bool {
	former, found := c.former(service)
	return found && now.Sub(former.Until) < ReservationPeriod
}

// After returns the claim after a Service's Take or Release.
func (c Claim) After(step Step, service types.NamespacedName, now time.Time) Claim {
	holder, holds := c.holder(service)
	after := Claim{
		Pool:    c.Pool,
		Holders: slices.DeleteFunc(slices.Clone(c.Holders), func(h Holder) bool { return h.Service == service }),
		HeldFor: slices.DeleteFunc(slices.Clone(c.HeldFor), func(f Former) bool { return f.Service == service }),
	}
	switch {
	case step.Action == Release && holds && step.Reserve:
		after.HeldFor = withFormer(after.HeldFor, Former{service, now, holder.Ports})
	case step.Action == Take:
		if len(c.Holders) == 0 && !c.reservedFor(service, now) {
			// A reservation is also the right to share the address, which the new holder has not granted.
			after.HeldFor = slices.DeleteFunc(after.HeldFor, func(f Former) bool {
				return !step.Requested || f.Service.Namespace != service.Namespace
			})
		}
		after.Pool, after.Holders = step.Pool, append(after.Holders, step.Holder)
	}
	return after
}

// withFormer appends a former holder. It makes room at the cost of that holder's namespace first,
// so that a tenant cannot push out the reservations of another.
func withFormer(formers []Former, added Former) []Former {
	ports := len(added.Ports)
	for _, f := range formers {
		ports += len(f.Ports)
	}
	for len(formers) >= maxHolders || len(formers) > 0 && ports > maxAddressPorts {
		i := max(0, slices.IndexFunc(formers, func(f Former) bool { return f.Service.Namespace == added.Service.Namespace }))
		ports -= len(formers[i].Ports)
		formers = slices.Delete(formers, i, i+1)
	}
	return append(formers, added)
}

// Family is an address family.
type Family int

// The address families.
const (
	IPv4 Family = 4
	IPv6 Family = 6
)

// FamilyOf returns the family of an address.
func FamilyOf(addr netip.Addr) Family {
	if addr.Is4() {
		return IPv4
	}
	return IPv6
}

// ofFamily returns the addresses of one family, in their order. The result may be addrs itself.
func ofFamily(addrs []netip.Addr, family Family) []netip.Addr {
	other := func(addr netip.Addr) bool { return FamilyOf(addr) != family }
	if !slices.ContainsFunc(addrs, other) {
		return addrs
	}
	return slices.DeleteFunc(slices.Clone(addrs), other)
}

// Service is the request of a Service.
type Service struct {
	Holder
	// Created decides between requests that cannot all be satisfied.
	Created time.Time
	// Families are the families in which the Service needs one address each.
	Families []Family
	// OneFamilySuffices is set for the IP family policy PreferDualStack.
	OneFamilySuffices bool
	// Requested are the requested addresses, in order of preference.
	Requested []netip.Addr
	// External are the addresses in spec.externalIPs. Unlike Requested, they never move a Service or make it wait.
	External []netip.Addr
	// Previous are the addresses in the Service's status and in its annotation of assigned
	// addresses. Clients may know them. A tenant can forge the annotation, so they grant no rights.
	Previous []netip.Addr
	// Current are the addresses in the Service's status, which tenants cannot write.
	Current []netip.Addr
	// Foreign are addresses that another load balancer assigned, and that must not be replaced.
	Foreign []netip.Addr
	// ForeignRange is set if Range comes from an annotation of another load balancer.
	ForeignRange bool
	// ForeignShare is set if Share comes from an annotation of another load balancer.
	ForeignShare bool
	// Malformed is set if a requested address cannot be parsed. The Service then gets only addresses
	// that it requests or had before.
	Malformed bool
	// ShareWith lists the other namespaces with which the key is shared, sorted. Nil means all.
	ShareWith []string
	// Frozen is set for a Service beyond a size limit. It keeps its addresses and ports and gets no others.
	Frozen bool
}

// requests reports whether the Service requests this address.
func (s *Service) requests(addr netip.Addr) bool { return slices.Contains(s.Requested, addr) }

// mentions reports whether the Service requests this address, or lists it as a previous or an external one.
func (s *Service) mentions(addr netip.Addr) bool {
	return slices.Contains(s.Previous, addr) || slices.Contains(s.External, addr) || s.requests(addr)
}

// pinned reports whether the Service requests specific addresses of a family.
func (s *Service) pinned(family Family) bool {
	return slices.ContainsFunc(s.Requested, func(addr netip.Addr) bool { return FamilyOf(addr) == family })
}

// followsKey reports whether the sharing key alone gives the Service an address of an OnRequest range.
// The key of another load balancer only permits sharing, and is often a word such as "true".
func (s *Service) followsKey() bool { return s.Share != "" && !s.ForeignShare && s.Range == "" }

// sortedUnique returns addresses sorted and without duplicates.
func sortedUnique(addrs []netip.Addr) []netip.Addr {
	sorted := slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare)
	return slices.Compact(sorted)
}

// compareNames orders Services by namespace and name.
func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}
