package portcheck

import (
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Clients connect to a port's old owner until the new plan has reached the kernel.
const (
	usualProgrammingTime = 500 * time.Millisecond
	slowProgrammingTime  = 10 * time.Second
)

// StaleClients removes the clients that the kernel remembers for a port, once the port is deleted or has a new owner.
// That owner may refuse them by policy, which would look like an outage.
// The zero value is ready for concurrent use, and no method blocks.
type StaleClients struct {
	mu      sync.Mutex
	pending map[netip.Addr]*removal
	running bool
}

// removal covers the clients that connected to a VIP before the cutoff, except on the ports in keep. It is immutable.
type removal struct {
	keep   ownedRanges
	cutoff time.Time
	// next, if set, covers the later clients of ports that have no owner.
	next *removal
}

// withServed returns a copy whose last pass keeps the served ports.
func (r removal) withServed(served ownedRanges) *removal {
	if r.next == nil {
		r.keep = served
	} else {
		r.next = r.next.withServed(served)
	}
	return &r
}

// PlanChanged reports that a served VIP has a new plan.
func (s *StaleClients) PlanChanged(before, after plan.Desired) {
	had := tcpRanges(before)
	has := tcpRanges(after)
	if maps.Equal(had, has) {
		return
	}
	keep := had.intersection(has)
	if maps.Equal(keep, had) {
		s.portsAdded(after.Key.Addr, has)
	} else {
		s.request(after.Key.Addr, keep, has, 0)
	}
}

// portsAdded exempts new ports from the last pass of a pending removal, without delaying it.
func (s *StaleClients) portsAdded(vip netip.Addr, served ownedRanges) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.pending[vip]; r != nil {
		s.pending[vip] = r.withServed(served)
	}
}

// Added reports the plan of a VIP that had none. inherited means that an earlier process served it, perhaps with other ports.
func (s *StaleClients) Added(desired plan.Desired, inherited bool) {
	if inherited || s.isPending(desired.Key) {
		served := tcpRanges(desired)
		s.request(desired.Key.Addr, served, served, 0)
	}
}

// Withdrawn reports that a VIP leaves the kernel after linger.
func (s *StaleClients) Withdrawn(key netstate.Key, linger time.Duration) {
	s.request(key.Addr, nil, nil, linger)
}

func (s *StaleClients) isPending(key netstate.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending[key.Addr] != nil
}

func (s *StaleClients) request(vip netip.Addr, keep, served ownedRanges, linger time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.pending[vip]; earlier != nil {
		keep = keep.intersection(earlier.keep)
	}
	if s.pending == nil {
		s.pending = map[netip.Addr]*removal{}
	}
	now := time.Now()
	lastPass := max(linger+usualProgrammingTime, slowProgrammingTime)
	next := &removal{keep: served, cutoff: now.Add(lastPass)}
	s.pending[vip] = &removal{keep: keep, cutoff: now.Add(usualProgrammingTime), next: next}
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
