package director

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Repairs implements repair.Director.
type Repairs struct{ Director *Director }

// RepairNode implements repair.Director.
func (r Repairs) RepairNode() {
	s := r.Director.current()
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
	s := r.Director.current()
	if s == nil {
		return
	}
	keys := r.Director.Plans.Worker.Store.Keys()
	for _, l := range s.links.all() {
		l.monitor.Disclaim(keys)
	}
}

// RepairSync implements repair.Director.
func (r Repairs) RepairSync() bool {
	s := r.Director.current()
	if s == nil || !s.connSync.Status().Running {
		return false
	}
	s.connSync.Audit()
	return true
}

// RepairVIP implements repair.Director.
func (r Repairs) RepairVIP(addr netip.Addr) {
	r.Director.Plans.Worker.Recheck(netstate.Key{Addr: addr})
}

// RepairAllVIPs implements repair.Director.
func (r Repairs) RepairAllVIPs() { r.Director.Plans.Worker.EnqueueAll() }

// InPool implements repair.Director.
func (r Repairs) InPool() bool { return r.Director.PoolName() != "" }

// RepairServices implements repair.Director.
func (r Repairs) RepairServices() { r.Director.Plans.Worker.AuditServices() }
