package claims

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// Mode says which Services get addresses of a range.
type Mode int

const (
	// Never is for none.
	Never Mode = iota
	// OnRequest is for those that ask for one of them, or for the range by its name.
	OnRequest
	// Automatic is for those too that ask for nothing.
	Automatic
)

// Source is an entry of a DirectorPool that has addresses for Services.
type Source struct {
	// Pool is the DirectorPool, Name the entry's.
	Pool, Name string
	Mode       Mode
	// Addresses yields those of a family in order. There may be very many.
	Addresses func(Family) iter.Seq[netip.Addr]
	// Contains says whether an address is among them.
	Contains func(netip.Addr) bool
	// Reaches says whether a node is on the network of an address, so that clients can find it
	// there; nil if all are reached.
	Reaches func(netip.Addr) bool
	// Admits says whether the Service's namespace and labels are among those meant.
	Admits func(types.NamespacedName) bool
}

func (s Source) reaches(addr netip.Addr) bool { return s.Reaches == nil || s.Reaches(addr) }

// Book is what is known of all addresses.
type Book struct {
	Claims map[netip.Addr]Claim
	// Sources are in the order in which they are used.
	Sources []Source
	// Reserved says what an address is that no Service may have, such as a node's; empty for
	// all others.
	Reserved func(netip.Addr) string
	// Occupied are addresses that another host answered for, such as one that a DHCP server gave it to.
	Occupied map[netip.Addr]bool
	Now      time.Time
}

// avoids says whether a Service is better off with another address. For one that clients know it waits: the
// other host may be the load balancer that it is moving from, or the cluster that it was restored from.
func (b Book) avoids(s Service, addr netip.Addr) bool {
	return b.Occupied[addr] && !slices.Contains(s.Before, addr)
}

// Problem is why a Service has no address of a family. Reason is one of v1alpha1's constants.
type Problem struct {
	Family          Family
	Reason, Message string
}

// The reasons of problems.
const (
	ReasonRangeExhausted    = "RangeExhausted"
	ReasonRangeUnreachable  = "RangeUnreachable"
	ReasonNoRange           = "NoRange"
	ReasonAddressInUse      = "AddressInUse"
	ReasonAddressNotAllowed = "AddressNotAllowed"
	ReasonPortInUse         = "PortInUse"
	// ReasonAnotherLoadBalancer: somebody else gives the Service addresses too, or did.
	ReasonAnotherLoadBalancer = "AnotherLoadBalancer"
)

// choose returns an address of a family for a Service that has none.
func (b Book) choose(s Service, family Family) (netip.Addr, *Problem) {
	if asked := s.asksFor(family); len(asked) > 0 {
		return b.askedFor(s, family, asked)
	}
	if addr := b.foreign(s, family); addr.IsValid() {
		return netip.Addr{}, &Problem{family, ReasonAnotherLoadBalancer, fmt.Sprintf(
			"it has %s of another load balancer, which is in no range: add it to one, or ask for another address", addr)}
	}
	admitting := b.admitting(s)
	if len(admitting) == 0 {
		return netip.Addr{}, &Problem{family, ReasonNoRange, b.noRange(s)}
	}
	if addr := b.known(s, family, admitting); addr.IsValid() {
		return addr, nil
	}
	kept, full, unreachable := netip.Addr{}, "", ""
	for _, source := range admitting {
		any := false
		for addr := range source.Addresses(family) {
			if !source.reaches(addr) {
				unreachable += fmt.Sprintf(", %s, which is in %s of DirectorPool %s", addr, source.Name, source.Pool)
				continue
			}
			any = true
			claim, claimed := b.Claims[addr]
			switch {
			case len(claim.Holders) > 0:
			case isEdge(addr), b.Reserved(addr) != "", b.avoids(s, addr):
			case !claimed || claim.isFree(b.Now):
				return addr, nil
			case !kept.IsValid():
				kept = addr
			}
		}
		if any {
			full += fmt.Sprintf(", %s of DirectorPool %s", source.Name, source.Pool)
		}
	}
	switch {
	case kept.IsValid():
		return kept, nil // Nobody has it, and there is no other.
	case full != "" && unreachable != "":
		return kept, &Problem{family, ReasonRangeExhausted, "all addresses are taken of " + full[2:] + "; no node is on the network of " + unreachable[2:]}
	case full != "":
		return kept, &Problem{family, ReasonRangeExhausted, "all addresses are taken of " + full[2:]}
	case unreachable != "":
		return kept, &Problem{family, ReasonRangeUnreachable, "no node is on the network of " + unreachable[2:]}
	default:
		return kept, &Problem{family, ReasonNoRange, fmt.Sprintf("no range that this Service may use has IPv%d addresses", family)}
	}
}

// foreign returns an address that another load balancer gave a Service and no range has: clients may use it,
// and it is not taken away. A node's is none of these, which load balancers give without any to give.
func (b Book) foreign(s Service, family Family) netip.Addr {
	if s.Range != "" || s.Share != "" {
		return netip.Addr{}
	}
	for _, addr := range s.Foreign {
		held := slices.ContainsFunc(b.Sources, func(source Source) bool { return source.Mode != Never && source.Contains(addr) })
		if FamilyOf(addr) == family && !held && b.Reserved(addr) == "" {
			return addr
		}
	}
	return netip.Addr{}
}

// Outside returns those of a Service's addresses that no range has for it any more. It keeps them.
func (b Book) Outside(service types.NamespacedName, addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(addr netip.Addr) bool {
		return slices.ContainsFunc(b.Sources, func(source Source) bool {
			return source.Mode != Never && source.Admits(service) && source.Contains(addr)
		})
	})
}

// askedFor returns the first of the addresses that a Service asks for which it may have.
func (b Book) askedFor(s Service, family Family, asked []netip.Addr) (netip.Addr, *Problem) {
	var problem *Problem
	for _, addr := range asked {
		found := b.refusal(s, addr)
		if found == nil {
			return addr, nil
		}
		if problem == nil {
			problem = found
			problem.Family = family
		}
	}
	return netip.Addr{}, problem
}

// refusal says why a Service may not have the address that it asks for, nil if it may.
func (b Book) refusal(s Service, addr netip.Addr) *Problem {
	claim := b.Claims[addr]
	what := b.Reserved(addr)
	allowed, reached := false, false
	for _, source := range b.Sources {
		if source.Mode != Never && source.Admits(s.Service) && source.Contains(addr) {
			allowed, reached = true, reached || source.reaches(addr)
		}
	}
	switch {
	case what != "":
		return &Problem{Reason: ReasonAddressNotAllowed, Message: fmt.Sprintf("%s is %s", addr, what)}
	case !allowed:
		return &Problem{Reason: ReasonAddressNotAllowed, Message: fmt.Sprintf("no DirectorPool has %s for this Service of namespace %s", addr, s.Service.Namespace)}
	case !reached:
		return &Problem{Reason: ReasonRangeUnreachable, Message: fmt.Sprintf("no node is on the network of %s", addr)}
	case !claim.admits(s.Holder, true):
		return &Problem{Reason: ReasonAddressInUse, Message: fmt.Sprintf("%s is used by %s", addr, namesOf(claim.Holders, s.Service))}
	default:
		return nil
	}
}

// known returns an address that the Service had before, or that one of its share key has.
func (b Book) known(s Service, family Family, admitting []Source) netip.Addr {
	usable := func(addr netip.Addr) bool {
		return FamilyOf(addr) == family && b.Reserved(addr) == "" && !b.avoids(s, addr) &&
			slices.ContainsFunc(admitting, func(source Source) bool { return source.Contains(addr) })
	}
	var kept, shared []netip.Addr
	for addr, claim := range b.Claims {
		_, before := claim.until(s.Service)
		switch {
		case !usable(addr) || !claim.admits(s.Holder, false):
		case before:
			kept = append(kept, addr)
		case len(claim.Holders) > 0 && s.Share != "":
			shared = append(shared, addr)
		}
	}
	// The one that it had last comes first.
	slices.SortFunc(kept, func(one, other netip.Addr) int {
		until, _ := b.Claims[one].until(s.Service)
		untilOther, _ := b.Claims[other].until(s.Service)
		return cmp.Or(untilOther.Compare(until), one.Compare(other))
	})
	for _, addr := range slices.Concat(kept, s.Before, inOrder(shared)) {
		claim := b.Claims[addr]
		// Of two Services that had one address, the one that asks for it may be restored first.
		returns := slices.Contains(s.Before, addr) && len(claim.free(s.Holder)) == len(s.Ports)
		if usable(addr) && (len(claim.Holders) == 0 || claim.admits(s.Holder, returns)) {
			return addr
		}
	}
	return netip.Addr{}
}

// poolOf returns the DirectorPool whose directors are to announce an address that a Service takes:
// that of those who have it, or the first that has it for the Service.
func (b Book) poolOf(s Service, addr netip.Addr) string {
	if claim := b.Claims[addr]; len(claim.Holders) > 0 {
		return claim.Pool
	}
	for _, source := range b.Sources {
		if source.Mode != Never && source.Admits(s.Service) && source.Contains(addr) {
			return source.Pool
		}
	}
	return ""
}

// admitting returns the sources that a Service gets addresses of which asks for none.
func (b Book) admitting(s Service) []Source {
	return slices.DeleteFunc(slices.Clone(b.Sources), func(source Source) bool {
		named := s.Range != "" && s.Range == source.Name
		return !source.Admits(s.Service) || !named && (s.Range != "" || source.Mode != Automatic) || source.Mode == Never
	})
}

// isNamed says whether an address is in a range of the name that a Service asks for.
func (b Book) isNamed(s Service, addr netip.Addr) bool {
	return s.Range != "" && slices.ContainsFunc(b.Sources, func(source Source) bool {
		return source.Name == s.Range && source.Mode != Never && source.Admits(s.Service) && source.Contains(addr)
	})
}

func (b Book) noRange(s Service) string {
	if s.Range != "" {
		return fmt.Sprintf("no DirectorPool has addresses named %s for this Service of namespace %s", s.Range, s.Service.Namespace)
	}
	return fmt.Sprintf("no DirectorPool gives addresses to this Service of namespace %s, which asks for none", s.Service.Namespace)
}

// isEdge says whether an IPv4 address ends in 0 or 255, or is the first of an IPv6 network:
// clients and routers with other ideas of the network do not send there.
func isEdge(addr netip.Addr) bool {
	bytes := addr.AsSlice()
	if addr.Is4() {
		return bytes[3] == 0 || bytes[3] == 255
	}
	return !slices.ContainsFunc(bytes[8:], func(b byte) bool { return b != 0 })
}

// namesOf lists the other Services that have an address.
func namesOf(holders []Holder, besides types.NamespacedName) string {
	text := ""
	for _, h := range slices.SortedFunc(slices.Values(holders), func(a, b Holder) int { return compareNames(a.Service, b.Service) }) {
		if h.Service != besides {
			text += ", " + h.Service.String()
		}
	}
	if text == "" {
		return "nobody"
	}
	return text[2:]
}
