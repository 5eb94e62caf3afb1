package director

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Repairs implements repair.Director.
type Repairs struct{ *Director }

// RepairNode implements repair.Director.
func (r Repairs) RepairNode() {
	s := r.current()
	if s == nil {
		return
	}
	s.preparer.Reset()
	for _, l := range s.links.all() {
		l.armer.Repair()
	}
}

// RepairNeighbors implements repair.Director.
func (r Repairs) RepairNeighbors() {
	s := r.current()
	if s == nil {
		return
	}
	keys := r.Plans.Store.Keys()
	for _, l := range s.links.all() {
		l.monitor.Disclaim(keys)
	}
}

// RepairSync implements repair.Director.
func (r Repairs) RepairSync() bool {
	s := r.current()
	if s == nil || !s.connSync.Status().Running {
		return false
	}
	s.connSync.Audit()
	return true
}

// RepairVIP implements repair.Director.
func (r Repairs) RepairVIP(addr netip.Addr) {
	r.Plans.Worker.Recheck(netstate.Key{Addr: addr})
}

// RepairAllVIPs implements repair.Director.
func (r Repairs) RepairAllVIPs() { r.Plans.Worker.EnqueueAll() }

// InPool implements repair.Director.
func (r Repairs) InPool() bool { return r.PoolName() != "" }

// RepairServices implements repair.Director.
func (r Repairs) RepairServices() { r.Plans.Worker.AuditServices() }
