package director

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Repairs implements repair.
type Repairs struct{ *Director }

// RepairNode implements repair.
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

// RepairNeighbors implements repair.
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

// RepairSync implements repair.
func (r Repairs) RepairSync() bool {
	s := r.current()
	if s == nil || !s.connSync.Status().Running {
		return false
	}
	s.connSync.Audit()
	return true
}

// RepairVIP implements repair.
func (r Repairs) RepairVIP(addr netip.Addr) {
	r.Plans.Worker.Recheck(netstate.Key{Addr: addr})
}

// RepairAllVIPs implements repair.
func (r Repairs) RepairAllVIPs() { r.Plans.Worker.EnqueueAll() }

// InPool implements repair.
func (r Repairs) InPool() bool { return r.PoolName() != "" }

// RepairServices implements repair.
func (r Repairs) RepairServices() { r.Plans.Worker.AuditServices() }
