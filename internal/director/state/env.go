package state

import (
	"cmp"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Env is what every part gets from the director: the current View, the peers, and ways to report
// changes. None of its functions blocks. Its fields must be set before the parts are created.
type Env struct {
	// Node is the name of this director's node.
	Node  string
	Clock Clock
	Log   *slog.Logger
	// RetryLog suppresses repeats. It is for errors that recur on every attempt.
	RetryLog *slog.Logger
	// Peers returns a snapshot of the other directors. It is separate from View because gossip
	// derives liveness from the time of the call.
	Peers func() peers.Set
	// IsVIP reports whether the director itself put an address on the node.
	IsVIP func(netip.Addr) bool
	// Changed reports that the status of a VIP has changed. The zero Key stands for the director.
	Changed func(netstate.Key)
	// Reevaluate requests a new evaluation of the director's candidacy.
	Reevaluate func()

	// mu serializes writers.
	mu   sync.Mutex
	view atomic.Pointer[View]
}

// Init publishes the first View, in which every decision is pending and the node is unprepared.
func (e *Env) Init(pool Pool) {
	view := &View{Pool: pool, Placement: &netstate.Placement{}, Host: Host{Err: ErrPending}}
	for range pool.GroupCount() {
		view.Groups = append(view.Groups, &Group{PendingSince: time.Now()})
	}
	e.view.Store(view)
}

// View returns the current View.
func (e *Env) View() *View { return e.view.Load() }

// Update publishes a changed copy of the View. The election waits for change, so it must only
// assign fields. It must replace slices instead of modifying them.
func (e *Env) Update(change func(*View)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	next := *e.view.Load()
	change(&next)
	e.view.Store(&next)
}

// SetGroup publishes a View in which one group is replaced.
func (e *Env) SetGroup(number int, group Group) {
	e.Update(func(v *View) {
		group.LastHolder = cmp.Or(group.Holder, v.Groups[number].LastHolder)
		v.Groups = slices.Clone(v.Groups)
		v.Groups[number] = &group
	})
}

// WithoutVIPs returns the addresses that belong to the node itself.
func (e *Env) WithoutVIPs(addresses []netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(addresses), func(p netip.Prefix) bool { return e.IsVIP(p.Addr()) })
}

// Clock keeps running while the host is suspended. It converts between boot time, which the fence
// and the probes use, and time.Time, which the election and gossip use.
type Clock struct {
	// Boot returns the current boot time.
	Boot      func() time.Duration
	start     time.Time
	startBoot time.Duration
}

// NewClock returns a Clock that starts at the current time.
func NewClock(boot func() time.Duration) Clock {
	return Clock{Boot: boot, start: time.Now(), startBoot: boot()}
}

// Now returns the current time on this clock.
func (c Clock) Now() time.Time { return c.FromBoot(c.Boot()) }

// FromBoot converts a boot time to a time on this clock.
func (c Clock) FromBoot(boot time.Duration) time.Time { return c.start.Add(boot - c.startBoot) }

// ToBoot is the inverse of FromBoot.
func (c Clock) ToBoot(t time.Time) time.Duration { return c.startBoot + t.Sub(c.start) }

// ToWall converts a time on this clock to wall-clock time. The zero time stays zero.
func (c Clock) ToWall(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return time.Now().Add(t.Sub(c.Now()))
}
