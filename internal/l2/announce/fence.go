package announce

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// StallLimit is the maximum age of the election decision on which an Announcer acts. A director
// that was paused for longer (by the scheduler, a hypervisor or a signal) must decide again before
// it sends: a peer may have taken over, and late replies would pull clients away from it.
const StallLimit = liveness.MaxPause

// Clock returns the time since a fixed point in the past. It must advance while the host is
// suspended.
type Clock func() time.Duration

// Fence stops a stalled director from announcing. The election loop calls Beat, and an Announcer
// checks the Fence before each frame. Several Announcers can share a Fence. All methods are safe
// for concurrent use.
type Fence struct {
	clock Clock
	// last is the clock value at the start of the latest decision, or never.
	last atomic.Int64
	// stalls counts late beats. It is written before last, so a reader that sees a late beat also
	// sees the stall.
	stalls atomic.Uint64

	mu      sync.Mutex
	resumed chan struct{}
}

const never = int64(-1) << 62

// NewFence returns a Fence that is not fresh until the first Beat. A nil clock means Boottime.
func NewFence(clock Clock) *Fence {
	if clock == nil {
		clock = Boottime
	}
	f := &Fence{clock: clock, resumed: make(chan struct{})}
	f.last.Store(never)
	return f
}

// Now returns the fence's time. Call it before reading the inputs of a decision, and pass the
// result to Beat.
func (f *Fence) Now() time.Duration { return f.clock() }

// Beat records that a decision was made and applied (by Advertise or Hold), based on inputs read no
// earlier than since. Using that time instead of the current one keeps a process that stalls just
// before Beat from passing off an old decision as new. Call Beat at least twice per
// StallLimit.
func (f *Fence) Beat(since time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := f.last.Load()
	late := f.clock()-time.Duration(last) > StallLimit
	if late {
		f.stalls.Add(1)
	}
	f.last.Store(max(last, int64(since)))
	if late {
		close(f.resumed)
		f.resumed = make(chan struct{})
	}
}

// Fresh reports whether the latest decision is at most StallLimit old.
func (f *Fence) Fresh() bool {
	fresh, _ := f.state()
	return fresh
}

// state returns whether the fence is fresh, and the number of stalls. If that number has changed,
// queued frames may be older than the latest decision.
func (f *Fence) state() (fresh bool, stalls uint64) {
	last := time.Duration(f.last.Load())
	return f.clock()-last <= StallLimit, f.stalls.Load()
}

// nextResume returns a channel that is closed when a Beat ends a stall. Call it before state, or
// that Beat can be missed.
func (f *Fence) nextResume() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.resumed
}
