package health

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// ticks are the intervals at which attempts start together, longest first. Waking an idle process costs about as much
// as a check.
var ticks = [...]time.Duration{
	time.Second, 500 * time.Millisecond, 250 * time.Millisecond, 200 * time.Millisecond,
	100 * time.Millisecond, 50 * time.Millisecond, 10 * time.Millisecond,
}

const (
	// maxBatchCost limits the CPU time of one tick's attempts, so that they hold up neither a heartbeat nor each other.
	// It is below maxBurst, or else the rate limit would start them late.
	maxBatchCost = maxBurst / 2
	// maxBatchPerHost fits into the shortest usual listen queue, which has five entries.
	maxBatchPerHost = 4
)

// batch is the set of attempts that start at one tick.
type batch struct {
	cost  time.Duration
	hosts []netip.Addr
}

// admit adds an attempt, and reports whether there was room for it.
func (b *batch) admit(target Target, cost time.Duration) bool {
	host, same := target.Addr, 0
	if target.Type == VIP {
		host = target.Server.Addr()
	}
	if b.cost+cost > maxBatchCost {
		return false
	}
	for _, other := range b.hosts {
		if other == host {
			same++
		}
	}
	if same >= maxBatchPerHost {
		return false
	}
	b.cost, b.hosts = b.cost+cost, append(b.hosts, host)
	return true
}

// joinTick moves an attempt to a tick that is less than maxShift before it is due. It prefers long ticks, which more
// attempts share. If none has room, the attempt starts when it is due. The caller holds s.mu.
func (s *Scheduler) joinTick(r *runner, due time.Time, maxShift time.Duration) time.Time {
	for _, tick := range ticks {
		if tick > maxShift {
			continue
		}
		start := due.Add(-wakeup.SinceTick(due, tick))
		if s.batchAt(start).admit(r.probe.Target, r.task.cost.spacing) {
			return start
		}
	}
	return due
}

// batchAt returns the batch of a tick, which exists until that tick. The caller holds s.mu.
func (s *Scheduler) batchAt(tick time.Time) *batch {
	key := tick.UnixNano()
	if s.batches[key] == nil {
		s.batches[key] = &batch{}
		time.AfterFunc(time.Until(tick), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.batches, key)
		})
	}
	return s.batches[key]
}
