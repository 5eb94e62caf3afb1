package portcheck

import (
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// StaleClients removes the clients that the kernel remembers for a port, once the port is deleted or has a new owner.
// That owner may refuse them by policy, which would look like an outage.
// The zero value is ready for concurrent use, and no method blocks.
type StaleClients struct {
	mu      sync.Mutex
	pending map[netip.Addr]*removal
	running bool
}

// PlanChanged reports that a served VIP has a new plan.
func (s *StaleClients) PlanChanged(before, after plan.Desired) {
	had := tcpRanges(before)
	has := tcpRanges(after)
	if maps.Equal(had, has) {
		return
	}
	keep := had.intersection(has)
	s.update(after.Key.Addr, func(r *removal, now time.Time) {
		if maps.Equal(keep, had) {
			r.portsAdded(had, has, now)
		} else {
			r.schedule(portChange{keep: keep, served: has, deleted: had.without(keep)}, now)
		}
	})
}

// Added reports the plan of a VIP that had none. inherited means that an earlier process served it, perhaps with other ports.
func (s *StaleClients) Added(desired plan.Desired, inherited bool) {
	served := tcpRanges(desired)
	s.update(desired.Key.Addr, func(r *removal, now time.Time) {
		// A withdrawal has already scheduled the removal of the earlier process's clients.
		hasInheritedClients := inherited && len(r.scheduled) == 0
		if hasInheritedClients || r.oldPlanInKernel() {
			r.schedule(portChange{keep: served, served: served}, now)
		} else {
			r.portsAdded(nil, served, now)
		}
	})
}

// Withdrawn reports that a VIP leaves the kernel after linger.
func (s *StaleClients) Withdrawn(key netstate.Key, linger time.Duration) {
	allPorts := ownedRanges{{last: math.MaxUint16}: true}
	s.update(key.Addr, func(r *removal, now time.Time) {
		r.schedule(portChange{deleted: allPorts, linger: linger}, now)
	})
}

// update changes the removal of a VIP under the lock, and stores it if it has passes.
func (s *StaleClients) update(vip netip.Addr, change func(r *removal, now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := cmp.Or(s.pending[vip], &removal{})
	now := time.Now()
	r.advance(now)
	change(r, now)
	if len(r.due) == 0 && len(r.scheduled) == 0 {
		return
	}
	if s.pending == nil {
		s.pending = map[netip.Addr]*removal{}
	}
	s.pending[vip] = r
}

// startRemoval does not wait, because reading full sets would delay passive detection. It does nothing while
// the last removal is running. The next call retries a failure.
func (s *StaleClients) startRemoval(kernel Kernel, log *slog.Logger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		return
	}
	batch := s.takeDue(time.Now())
	if len(batch) == 0 {
		return
	}
	s.running = true
	go func() {
		if err := s.remove(kernel, batch); err != nil && !errors.Is(err, syscall.ENOENT) {
			log.Warn("Failed to remove the clients of deleted ports", "error", err)
		}
	}()
}

// takeDue removes the due passes of all VIPs, and returns them. The caller holds mu.
func (s *StaleClients) takeDue(now time.Time) map[netip.Addr][]pass {
	batch := map[netip.Addr][]pass{}
	for vip, r := range s.pending {
		r.advance(now)
		if len(r.due) > 0 {
			batch[vip] = r.due
			r.due = nil
		}
		if len(r.scheduled) == 0 {
			delete(s.pending, vip)
		}
	}
	return batch
}

func (s *StaleClients) remove(kernel Kernel, batch map[netip.Addr][]pass) error {
	err := kernel.ForgetClients(func(port netip.AddrPort, connectedAt time.Time) bool {
		return slices.ContainsFunc(batch[port.Addr()], func(p pass) bool {
			return connectedAt.Before(p.cutoff) && !p.keep.contain(port.Port())
		})
	})
	if err != nil {
		for vip, failed := range batch {
			s.update(vip, func(r *removal, _ time.Time) { r.due = slices.Concat(failed, r.due) })
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = false
	return err
}
