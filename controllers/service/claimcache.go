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

// claimCache holds the newest known version of each AddressClaim, including the controller's own
// writes, which the informer may not have delivered yet. It is safe for concurrent use.
type claimCache struct {
	mu      sync.Mutex
	objects map[netip.Addr]*v1alpha1.AddressClaim
	claims  map[netip.Addr]ipam.Claim
	// held indexes claims by holder.
	held map[types.NamespacedName][]netip.Addr
}

func newClaimCache() *claimCache {
	return &claimCache{
		objects: map[netip.Addr]*v1alpha1.AddressClaim{}, claims: map[netip.Addr]ipam.Claim{}, held: map[types.NamespacedName][]netip.Addr{},
	}
}

// set records a version of an AddressClaim, or its deletion. It ignores an older version than the
// stored one.
func (c *claimCache) set(object *v1alpha1.AddressClaim, exists bool) {
	addr, err := netip.ParseAddr(string(object.Spec.Address))
	if err != nil {
		return // The manager did not create this object.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached := c.objects[addr]; cached != nil {
		order, err := resourceversion.CompareResourceVersion(object.ResourceVersion, cached.ResourceVersion)
		if err == nil && order < 0 {
			return
		}
	}
	for _, holder := range c.claims[addr].Holders {
		c.held[holder.Service] = slices.DeleteFunc(c.held[holder.Service], func(other netip.Addr) bool { return other == addr })
		if len(c.held[holder.Service]) == 0 {
			delete(c.held, holder.Service)
		}
	}
	if !exists {
		delete(c.objects, addr)
		delete(c.claims, addr)
		return
	}
	c.objects[addr], c.claims[addr] = object, claimOf(object)
	for _, holder := range c.claims[addr].Holders {
		c.held[holder.Service] = append(c.held[holder.Service], addr)
	}
}

// decision is a step with the AddressClaim that it was based on, or nil if there was none. The
// write must start from that version, so that the API server rejects it if the holders have changed
// since.
type decision struct {
	ipam.Step

	claim *v1alpha1.AddressClaim
	// allocator and problems determine the condition that a Publish may include.
	allocator ipam.Allocator
	problems  []ipam.Problem
}

// next returns the next step of a Service, based on the cached claims.
func (c *claimCache) next(allocator ipam.Allocator, state ipam.State, plan ipam.Plan) (decision, []ipam.Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	allocator.Claims, allocator.Held = c.claims, c.held
	step, problems := allocator.Next(state, plan)
	return decision{Step: step, claim: c.objects[step.Addr]}, problems
}

// plan plans the requests of all Services, based on the cached claims.
func (c *claimCache) plan(allocator ipam.Allocator, requests []*ipam.Service) ipam.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	allocator.Claims = c.claims
	return allocator.Plan(requests)
}

// free counts the free addresses of a source, based on the cached claims.
func (c *claimCache) free(allocator ipam.Allocator, source ipam.Source) (free int, exact bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	allocator.Claims = c.claims
	return allocator.Free(source, maxCounted)
}

// portCount returns the largest number of its requested ports that a Service has on one address.
func (c *claimCache) portCount(request *ipam.Service) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ipam.Allocator{Claims: c.claims, Held: c.held}.PortCount(request)
}

// soleHolders returns the Services with a sharing key that have an address to themselves.
func (c *claimCache) soleHolders(key string) []types.NamespacedName {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ipam.Allocator{Claims: c.claims}.SoleHolders(key)
}

// heldBy returns the addresses of a Service, sorted.
func (c *claimCache) heldBy(name types.NamespacedName) []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ipam.Allocator{Held: c.held}.HeldBy(name)
}

// holders returns all Services that have an address.
func (c *claimCache) holders() []types.NamespacedName {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []types.NamespacedName
	for _, claim := range c.claims {
		for _, holder := range claim.Holders {
			names = append(names, holder.Service)
		}
	}
	return names
}

// holdersOf returns the Services that have addr.
func (c *claimCache) holdersOf(addr netip.Addr) []types.NamespacedName {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []types.NamespacedName
	for _, holder := range c.claims[addr].Holders {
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

// specOf is the inverse of claimOf.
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
