package service

import (
	"net/netip"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// ledger has the AddressClaims as they were last seen or written, whatever the cache is behind. Its
// methods may be called concurrently.
type ledger struct {
	mu      sync.Mutex
	objects map[netip.Addr]*v1alpha1.AddressClaim
	claims  map[netip.Addr]ipam.Claim
}

func newLedger() *ledger {
	return &ledger{objects: map[netip.Addr]*v1alpha1.AddressClaim{}, claims: map[netip.Addr]ipam.Claim{}}
}

// set takes in a version of a claim, or that it is gone. An older one than is known changes nothing.
func (l *ledger) set(object *v1alpha1.AddressClaim, there bool) {
	addr, err := netip.ParseAddr(string(object.Spec.Address))
	if err != nil {
		return // Somebody made it by hand.
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if known := l.objects[addr]; known != nil {
		order, err := resourceversion.CompareResourceVersion(object.ResourceVersion, known.ResourceVersion)
		if err == nil && order < 0 {
			return
		}
	}
	if !there {
		delete(l.objects, addr)
		delete(l.claims, addr)
		return
	}
	l.objects[addr], l.claims[addr] = object, claimOf(object)
}

// decision is a step with the claim of its address as the step knew it; nil if there was none. The
// write starts from that version: a later one may have another holder, and the API server has to refuse then.
type decision struct {
	ipam.Step

	claim *v1alpha1.AddressClaim
}

// next adds the claims to a book and returns the next step of a Service.
func (l *ledger) next(book ipam.Allocator, state ipam.State, plan ipam.Plan) (decision, []ipam.Problem) {
	l.mu.Lock()
	defer l.mu.Unlock()
	book.Claims = l.claims
	step, problems := book.Next(state, plan)
	return decision{step, l.objects[step.Addr]}, problems
}

// plan adds the claims to a book and plans the requests of all Services.
func (l *ledger) plan(book ipam.Allocator, requests []*ipam.Service) ipam.Plan {
	l.mu.Lock()
	defer l.mu.Unlock()
	book.Claims = l.claims
	return book.Plan(requests)
}

// portCount returns the largest number of its requested ports that a Service has on one address.
func (l *ledger) portCount(request *ipam.Service) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return ipam.Allocator{Claims: l.claims}.PortCount(request)
}

// soleHolders returns the Services with a sharing key that have an address to themselves.
func (l *ledger) soleHolders(key string) []types.NamespacedName {
	l.mu.Lock()
	defer l.mu.Unlock()
	return ipam.Allocator{Claims: l.claims}.SoleHolders(key)
}

// heldBy says which addresses a Service has.
func (l *ledger) heldBy(name types.NamespacedName) []netip.Addr {
	l.mu.Lock()
	defer l.mu.Unlock()
	return ipam.Allocator{Claims: l.claims}.HeldBy(name)
}

// holders are the Services that have an address.
func (l *ledger) holders() []types.NamespacedName {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []types.NamespacedName
	for _, claim := range l.claims {
		for _, holder := range claim.Holders {
			names = append(names, holder.Service)
		}
	}
	return names
}

// holdersOf are those that have this one.
func (l *ledger) holdersOf(addr netip.Addr) []types.NamespacedName {
	l.mu.Lock()
	defer l.mu.Unlock()
	var names []types.NamespacedName
	for _, holder := range l.claims[addr].Holders {
		names = append(names, holder.Service)
	}
	return names
}

func claimOf(object *v1alpha1.AddressClaim) ipam.Claim {
	claim := ipam.Claim{Pool: object.Spec.DirectorPoolName}
	for _, h := range object.Spec.Holders {
		holder := ipam.Holder{Service: types.NamespacedName{Namespace: h.Namespace, Name: h.Service}, UID: types.UID(h.UID), Share: h.Share, Range: h.Range}
		holder.Ports = sortedAs[ipam.Port](h.Ports)
		claim.Holders = append(claim.Holders, holder)
	}
	for _, f := range object.Spec.HeldFor {
		claim.HeldFor = append(claim.HeldFor, ipam.Former{
			Service: types.NamespacedName{Namespace: f.Namespace, Name: f.Service}, Until: f.Until.Time, Ports: sortedAs[ipam.Port](f.Ports),
		})
	}
	return claim
}

// specOf is the other way round.
func specOf(addr netip.Addr, claim ipam.Claim) v1alpha1.AddressClaimSpec {
	spec := v1alpha1.AddressClaimSpec{Address: v1alpha1.IPAddress(addr.String()), DirectorPoolName: claim.Pool}
	for _, h := range claim.Holders {
		holder := v1alpha1.AddressHolder{Namespace: h.Service.Namespace, Service: h.Service.Name, UID: string(h.UID), Share: h.Share, Range: h.Range}
		holder.Ports = sortedAs[string](h.Ports)
		spec.Holders = append(spec.Holders, holder)
	}
	for _, f := range claim.HeldFor {
		spec.HeldFor = append(spec.HeldFor, v1alpha1.FormerAddressHolder{
			Namespace: f.Service.Namespace, Service: f.Service.Name, Until: metav1.NewTime(f.Until), Ports: sortedAs[string](f.Ports),
		})
	}
	return spec
}

// sortedAs converts a list of ports and sorts it.
func sortedAs[To, From ~string](ports []From) []To {
	var converted []To
	for _, port := range ports {
		converted = append(converted, To(port))
	}
	slices.Sort(converted)
	return converted
}
