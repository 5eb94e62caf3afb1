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

// avoided is for how long new Services pass over an address that another host answered for.
const avoided = time.Hour

// occupied remembers such addresses: directors tell of one only while a VirtualServer has it. A new manager
// finds them again, which costs a Service some seconds for each. Its methods may be called concurrently.
type occupied struct {
	mu    sync.Mutex
	found map[netip.Addr]time.Time
}

// add reports whether the address is new.
func (o *occupied) add(addr netip.Addr, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.found == nil {
		o.found = map[netip.Addr]time.Time{}
	}
	_, known := o.found[addr]
	o.found[addr] = now
	return !known
}

func (o *occupied) forget(addrs []netip.Addr) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, addr := range addrs {
		delete(o.found, addr)
	}
}

// at returns those that are avoided at a time.
func (o *occupied) at(now time.Time) map[netip.Addr]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.found, func(_ netip.Addr, at time.Time) bool { return now.Sub(at) >= avoided })
	all := make(map[netip.Addr]bool, len(o.found))
	for addr := range o.found {
		all[addr] = true
	}
	return all
}

// occupiedChanged takes in the addresses that a director has newly found another host at, and names their Services.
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
			names = append(names, c.ledger.holdersOf(addr)...)
		}
	}
	return names
}

// reserved returns why directors refuse addresses of a Service as reserved. Only directors know some
// of these addresses, such as their gateways.
func (of *objects) reserved() map[netip.Addr]string {
	messages := map[netip.Addr]string{}
	for addr, vs := range of.servers {
		if accepted := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted); accepted != nil && accepted.Reason == v1alpha1.ReasonAddressReserved {
			messages[addr] = accepted.Message
		}
	}
	return messages
}

// avoidReserved treats the reserved addresses of a Service as occupied, so that it gets the next address.
func (c *Controller) avoidReserved(of *objects) {
	for addr := range of.reserved() {
		if slices.Contains(c.ledger.holdersOf(addr), of.name) && c.occupied.add(addr, c.Now()) {
			c.planner.invalidate()
		}
	}
}

// reservedProblems reports the reserved addresses that a Service stays with.
func (of *objects) reservedProblems() []ipam.Problem {
	var problems []ipam.Problem
	for _, message := range slices.Sorted(maps.Values(of.reserved())) {
		problems = append(problems, ipam.Problem{Reason: ipam.ReasonAddressNotAllowed, Message: message})
	}
	return problems
}
