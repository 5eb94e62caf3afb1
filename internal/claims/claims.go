// Package claims decides which Service of type LoadBalancer has which address. It is pure: its
// callers read the cluster, and carry out one Step after the other.
//
// What was written so far is all that it goes by, so whoever ends between two steps is followed
// by another who goes on from there. An AddressClaim, of which there can be one for each address,
// decides every race: nothing else about an address is written before it.
package claims

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// Port is a port of a Service, such as 80/TCP.
type Port string

// Holder is a Service that has an address.
type Holder struct {
	Service types.NamespacedName
	// UID tells a Service from one of the same name that came before.
	UID types.UID
	// Ports are, in order, those that it serves on the address. No other holder has them.
	Ports []Port
	// Share is the key by which Services of different namespaces share an address.
	Share string
	// Range is the name of the range that it asked for when it got the address.
	Range string
}

// equal says whether two holders are the same, with the same ports.
func (h Holder) equal(other Holder) bool {
	return h.Service == other.Service && h.UID == other.UID && h.Share == other.Share && h.Range == other.Range && slices.Equal(h.Ports, other.Ports)
}

// Claim is who has an address.
type Claim struct {
	// Pool is the DirectorPool whose directors announce it.
	Pool    string
	Holders []Holder
	// HeldFor are those who had it before, for whom it is kept for a while.
	HeldFor []Former
}

// Former is a Service that had an address until some time.
type Former struct {
	Service types.NamespacedName
	Until   time.Time
}

const (
	// Kept is how long an address is kept for a Service that is gone. An uninstallation that is
	// followed by an installation gives the same one.
	Kept = 24 * time.Hour
	// mostHolders and mostFormer are how many Services an AddressClaim can name.
	mostHolders, mostFormer = 64, 64
)

// isFree says whether nobody has the address of a claim, and it is kept for nobody.
func (c Claim) isFree(now time.Time) bool {
	return len(c.Holders) == 0 && !slices.ContainsFunc(c.HeldFor, func(f Former) bool { return now.Sub(f.Until) < Kept })
}

// until returns when a Service had the address last; false if it is not kept for it.
func (c Claim) until(service types.NamespacedName) (time.Time, bool) {
	if i := slices.IndexFunc(c.HeldFor, func(f Former) bool { return f.Service == service }); i >= 0 {
		return c.HeldFor[i].Until, true
	}
	return time.Time{}, false
}

// After returns the claim after a step of a Service that takes the address, or releases it.
func (c Claim) After(step Step, service types.NamespacedName, now time.Time) Claim {
	_, has := c.of(service)
	_, kept := c.until(service)
	others := func(h Holder) bool { return h.Service == service }
	after := Claim{Pool: c.Pool, Holders: slices.DeleteFunc(slices.Clone(c.Holders), others)}
	after.HeldFor = slices.DeleteFunc(slices.Clone(c.HeldFor), func(f Former) bool { return f.Service == service })
	switch {
	case step.Do == Release && has:
		after.HeldFor = append(after.HeldFor, Former{service, now})
		after.HeldFor = after.HeldFor[max(0, len(after.HeldFor)-mostFormer):]
	case step.Do == Take:
		if len(c.Holders) == 0 && !kept {
			after.HeldFor = nil // There was no other address left.
		}
		after.Pool, after.Holders = step.Pool, append(after.Holders, step.Holder)
	}
	return after
}

// of returns the part of a Service in a claim.
func (c Claim) of(service types.NamespacedName) (Holder, bool) {
	if i := slices.IndexFunc(c.Holders, func(h Holder) bool { return h.Service == service }); i >= 0 {
		return c.Holders[i], true
	}
	return Holder{}, false
}

// free returns, in order, those ports that no other Service has on the address.
func (c Claim) free(of Holder) []Port {
	return slices.DeleteFunc(slices.Clone(of.Ports), func(port Port) bool {
		return slices.ContainsFunc(c.Holders, func(h Holder) bool { return h.Service != of.Service && slices.Contains(h.Ports, port) })
	})
}

// admits says whether a Service may have the address beside those that have it: it had it before,
// or may share it. Asked says that it asks for this very address.
func (c Claim) admits(of Holder, asked bool) bool {
	if _, has := c.of(of.Service); !has && len(c.Holders) >= mostHolders {
		return false
	}
	if _, kept := c.until(of.Service); kept {
		return len(c.free(of)) > 0
	}
	for _, other := range c.Holders {
		if other.Service == of.Service {
			continue
		}
		sameKey := of.Share != "" && of.Share == other.Share
		sameNamespace := other.Service.Namespace == of.Service.Namespace
		if !sameKey && (!sameNamespace || !asked) {
			return false
		}
	}
	return len(c.free(of)) > 0
}

// Family is one of the two of addresses.
type Family int

// The families.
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

// Service is what a Service wants.
type Service struct {
	Holder
	// Families are those of which it wants an address each.
	Families []Family
	// Asked are the addresses that it asks for. It may ask for a Range instead.
	Asked []netip.Addr
	// Before are addresses that it had, by its note and its status: clients may know these. That is
	// a wish, no proof.
	Before []netip.Addr
	// Foreign are addresses that another load balancer gave it.
	Foreign []netip.Addr
}

// asks says whether the Service asks for this address.
func (s Service) asks(addr netip.Addr) bool { return slices.Contains(s.Asked, addr) }

// asksFor returns the addresses of a family that the Service asks for.
func (s Service) asksFor(family Family) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(s.Asked), func(addr netip.Addr) bool { return FamilyOf(addr) != family })
}

// inOrder returns addresses in order, each once.
func inOrder(addrs []netip.Addr) []netip.Addr {
	sorted := slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare)
	return slices.Compact(sorted)
}

// compareNames orders Services by namespace and name.
func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
