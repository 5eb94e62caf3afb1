package portcheck

import (
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// StaleClients removes the clients that the kernel remembers for a port, once the port is deleted or has a new owner.
// That owner may refuse them by policy, which would look like an outage.
// The zero value is ready for concurrent use.
type StaleClients struct {
	mu      sync.Mutex
	pending map[netip.Addr]*removal
	running bool
}

// removal covers all ports of a VIP, except those in keep. It is immutable.
type removal struct {
	keep        map[uint16]bool
	requestedAt time.Time
}

// PlanChanged reports that a VIP has a new plan. It does not block.
func (s *StaleClients) PlanChanged(before, after plan.Desired) {
	if keep, lost := retainedPorts(before, after); lost {
		s.request(after.Key.Addr, keep)
	}
}

// Adopted reports the first plan of a VIP that an earlier process served, perhaps with other ports. It does not block.
func (s *StaleClients) Adopted(desired plan.Desired) {
	keep, _ := retainedPorts(desired, desired)
	s.request(desired.Key.Addr, keep)
}

// Withdrawn reports that a VIP is no longer served. It does not block.
func (s *StaleClients) Withdrawn(key netstate.Key) {
	s.request(key.Addr, nil)
}

func (s *StaleClients) request(vip netip.Addr, keep map[uint16]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.pending[vip]; earlier != nil {
		maps.DeleteFunc(keep, func(port uint16, _ bool) bool { return !earlier.keep[port] })
	}
	if s.pending == nil {
		s.pending = map[netip.Addr]*removal{}
	}
	s.pending[vip] = &removal{keep: keep, requestedAt: time.Now()}
}

// startRemoval does not wait, because reading full sets would delay passive detection. It does nothing while
// the last removal is running. The next call retries a failure.
func (s *StaleClients) startRemoval(kernel Kernel, log *slog.Logger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running || len(s.pending) == 0 {
		return
	}
	s.running = true
	batch := maps.Clone(s.pending)
	go func() {
		if err := s.remove(kernel, batch); err != nil {
			log.Warn("Failed to remove the clients of deleted ports", "error", err)
		}
	}()
}

func (s *StaleClients) remove(kernel Kernel, batch map[netip.Addr]*removal) error {
	start := time.Now()
	err := kernel.ForgetClients(func(port netip.AddrPort) bool {
		r := batch[port.Addr()]
		return r != nil && !r.keep[port.Port()]
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = false
	if err != nil {
		return err
	}
	for vip, r := range batch {
		// Clients connect until the plan has reached the kernel, so an early removal is repeated.
		settled := start.Sub(r.requestedAt) >= pollInterval
		if settled && s.pending[vip] == r {
			delete(s.pending, vip)
		}
	}
	return nil
}
