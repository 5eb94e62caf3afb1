package service

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// avoidDuration is how long new Services skip an address that another host answered for.
const avoidDuration = time.Hour

// occupiedSet remembers the addresses of other hosts, because directors report one only while a
// VirtualServer lists it. A new manager rediscovers them, which delays a Service by a few seconds
// for each. It is safe for concurrent use.
type occupiedSet struct {
	mu    sync.Mutex
	found map[netip.Addr]time.Time
}

// add reports whether the address is new.
func (o *occupiedSet) add(addr netip.Addr, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.found == nil {
		o.found = map[netip.Addr]time.Time{}
	}
	_, cached := o.found[addr]
	o.found[addr] = now
	return !cached
}

func (o *occupiedSet) forget(addrs []netip.Addr) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, addr := range addrs {
		delete(o.found, addr)
	}
}

// at returns the addresses to avoid at the given time.
func (o *occupiedSet) at(now time.Time) map[netip.Addr]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.found, func(_ netip.Addr, at time.Time) bool { return now.Sub(at) >= avoidDuration })
	all := make(map[netip.Addr]bool, len(o.found))
	for addr := range o.found {
		all[addr] = true
	}
	return all
}

// occupiedChanged records the addresses at which a director has newly found another host, and
// returns their Services.
func (c *Controller) occupiedChanged(before, after *v1alpha1.Director) []types.NamespacedName {
	if after == nil {
		return nil
	}
	var names []types.NamespacedName
	for _, text := range after.Status.OccupiedAddresses {
		addr, err := netip.ParseAddr(text)
		if err == nil && (before == nil || !slices.Contains(before.Status.OccupiedAddresses, text)) {
			c.occupied.add(addr, c.Now())
			c.planner.invalidate()
			names = append(names, c.claims.holdersOf(addr)...)
		}
	}
	return names
}

// reserved returns the messages with which directors reject addresses of a Service as reserved.
// Only directors know some of these addresses, such as their gateways.
func (view *serviceView) reserved() map[netip.Addr]string {
	messages := map[netip.Addr]string{}
	for addr, vs := range view.servers {
		if accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted); accepted != nil && accepted.Reason == v1alpha1.ReasonAddressReserved {
			messages[addr] = accepted.Message
		}
	}
	return messages
}

// avoidReserved treats the reserved addresses of a Service as occupied, so that it gets the next address.
func (c *Controller) avoidReserved(view *serviceView) {
	for addr := range view.reserved() {
		if slices.Contains(c.claims.holdersOf(addr), view.name) && c.occupied.add(addr, c.Now()) {
			c.planner.invalidate()
		}
	}
}

// reservedProblems reports the reserved addresses that a Service still holds.
func (view *serviceView) reservedProblems() []ipam.Problem {
	var problems []ipam.Problem
	for _, message := range slices.Sorted(maps.Values(view.reserved())) {
		problems = append(problems, ipam.Problem{Reason: ipam.ReasonAddressNotAllowed, Message: message})
	}
	return problems
}
