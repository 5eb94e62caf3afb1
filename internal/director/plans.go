package director

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Program takes a plan from the API. It is for nothing while no pool is joined. A VIP
// that is new is not served before its address is known to be free.
func (d *Director) Program(desired plan.Desired) {
	d.removals.withdraw(desired.Key)
	d.addresses.submit(desired)
}

// carryOut has the kernel programmed as planned.
func (d *Director) carryOut(desired plan.Desired) {
	d.routes.add(desired.Nodes)
	d.mu.Lock()
	before, _ := d.worker.Plan(desired.Key)
	if d.pool != nil {
		d.health.SetForNamespaces(desired.Key.String(), probes(desired))
		d.worker.Program(desired)
	}
	d.mu.Unlock()
	if !slices.Equal(before.Links, desired.Links) {
		d.relink()
	}
	d.store.changed()
}

// servedBefore says whether a VIP is in the kernel, or was when an earlier process wrote
// its checkpoint. While no pool is joined nothing is served anyway.
func (d *Director) servedBefore(key netstate.Key) bool {
	if _, known := d.worker.Outcome(key); known {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pool == nil || d.restored != nil && d.remembered[key]
}

// Remove says that no VirtualServer asks for the key any more. The director
// makes sure of it before it takes the VIP out of service.
func (d *Director) Remove(key netstate.Key) {
	d.addresses.drop(key)
	d.removals.request(key)
}

// leaveKey begins to take a VIP out of service.
func (d *Director) leaveKey(key netstate.Key) {
	d.worker.Leave(key)
	d.health.SetFor(key.String(), nil)
	d.refresh()
	d.store.changed()
}

// Served lists the keys that are planned, or were found in the kernel, and are not on
// their way out.
func (d *Director) Served() []netstate.Key {
	return append(d.worker.Served(), d.addresses.keys()...)
}

// probes returns the probes of a plan, each with the namespace whose budget pays for it.
func probes(desired plan.Desired) map[health.Probe]string {
	all := map[health.Probe]string{}
	for destination, checks := range desired.Checks {
		for _, check := range checks {
			all[check.Probe] = desired.Owners[destination.Service].Namespace
		}
	}
	return all
}
