package portcheck

import (
	"errors"
	"log/slog"
	"maps"
	"math"
	"net/netip"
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
	s.mu.Lock()
	defer s.mu.Unlock()
	if maps.Equal(keep, had) {
		s.portsAdded(after.Key.Addr, had, has)
	} else {
		s.request(after.Key.Addr, portChange{keep: keep, served: has, deleted: had.without(keep)})
	}
}

// Added reports the plan of a VIP that had none. inherited means that an earlier process served it, perhaps with other ports.
func (s *StaleClients) Added(desired plan.Desired, inherited bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	vip := desired.Key.Addr
	earlier := s.pending[vip]
	if earlier == nil && !inherited {
		return
	}
	served := tcpRanges(desired)
	inKernel := inherited || earlier.next != nil
	if inKernel {
		s.request(vip, portChange{keep: served, served: served})
	} else {
		s.portsAdded(vip, nil, served)
	}
}

// Withdrawn reports that a VIP leaves the kernel after linger.
func (s *StaleClients) Withdrawn(key netstate.Key, linger time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	allPorts := ownedRanges{{last: math.MaxUint16}: true}
	s.request(key.Addr, portChange{deleted: allPorts, linger: linger})
}

// portsAdded exempts new ports from the last pass of a pending removal, without delaying it.
// A port that was just deleted first loses the clients that it has so far. The caller holds mu.
func (s *StaleClients) portsAdded(vip netip.Addr, had, has ownedRanges) {
	r := s.pending[vip]
	if r == nil {
		return
	}
	r = r.withServed(has)
	if has.without(had).overlap(r.lastPass().deleted) {
		r = r.withPass(had, time.Now())
	}
	s.pending[vip] = r
}

// request replaces the pending removal of a VIP by one that also covers the change. The caller holds mu.
func (s *StaleClients) request(vip netip.Addr, change portChange) {
	if s.pending == nil {
		s.pending = map[netip.Addr]*removal{}
	}
	s.pending[vip] = newRemoval(change, s.pending[vip], time.Now())
}

// startRemoval does not wait, because reading full sets would delay passive detection. It does nothing while
// the last removal is running. The next call retries a failure.
func (s *StaleClients) startRemoval(kernel Kernel, log *slog.Logger) {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch := maps.Clone(s.pending)
	maps.DeleteFunc(batch, func(_ netip.Addr, r *removal) bool { return time.Now().Before(r.cutoff) })
	if s.running || len(batch) == 0 {
		return
	}
	s.running = true
	go func() {
		if err := s.remove(kernel, batch); err != nil && !errors.Is(err, syscall.ENOENT) {
			log.Warn("Failed to remove the clients of deleted ports", "error", err)
		}
	}()
}

func (s *StaleClients) remove(kernel Kernel, batch map[netip.Addr]*removal) error {
	err := kernel.ForgetClients(func(port netip.AddrPort, connectedAt time.Time) bool {
		r := batch[port.Addr()]
		return r != nil && connectedAt.Before(r.cutoff) && !r.keep.contain(port.Port())
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = false
	if err != nil {
		return err
	}
	for vip, r := range batch {
		if s.pending[vip] != r {
			continue
		}
		if r.next != nil {
			s.pending[vip] = r.next
		} else {
			delete(s.pending, vip)
		}
	}
	return nil
}
