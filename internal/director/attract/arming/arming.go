// Package arming decides for which VIPs the kernel answers ARP and NDP when no director process does.
// Package failstatic has the rules. Start with poolState.decide, and see lone.go for a director without a standby.
package arming

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// renewInterval is a small part of failstatic.Lifetime.
	renewInterval = 30 * time.Minute
	// exitLifetime applies when a director terminates without a successor. It covers the start of the
	// next pod, and is short because that pod may have a version that cannot disarm.
	exitLifetime = 5 * time.Minute
	// claimDelay lets a burst of another host's announcements pass.
	claimDelay = 500 * time.Millisecond
	// The delay after a failure doubles between these limits.
	minRetry, maxRetry = 100 * time.Millisecond, 30 * time.Second
	// maxFailures is the number of consecutive failures after which the rules count as unavailable.
	maxFailures = 3
)

// Kernel has the methods of failstatic.Tables.
type Kernel interface {
	Install(failstatic.Settings) error
	Arm(link string, vips []netip.Addr, lifetime time.Duration) error
	Armed(link string) ([]netip.Addr, error)
	SetLone(link string, add, remove []netip.Addr) error
	Lone(link string) ([]netip.Addr, error)
	Remove(link string) error
}

// Armer is the advertise.Advertiser that arms the kernel on one interface.
type Armer struct {
	env    *state.Env
	kernel Kernel
	link   string
	// fresh reports whether the election's decisions are current.
	fresh func() bool
	// changed and claimed collect the VIPs to evaluate now and after claimDelay.
	changed, claimed *wakeup.Set[netip.Addr]
	// Both request an evaluation of all VIPs. With outdated, the kernel is read first.
	poolChanged, outdated atomic.Bool

	mu     sync.Mutex
	roles  map[netip.Addr]role
	pool   poolState
	status Status

	// These belong to Run. The kernel may since have disarmed a VIP.
	armed, lone vipSet
	// foundLone is whether the kernel had a lone VIP when it was last read. After a failure, lone is no evidence.
	foundLone bool
	installed failstatic.Settings
}

// New returns an Armer for an interface.
func New(env *state.Env, kernel Kernel, link string, fresh func() bool) *Armer {
	return &Armer{
		env: env, kernel: kernel, link: link, fresh: fresh,
		changed: wakeup.NewSet[netip.Addr](), claimed: wakeup.NewSet[netip.Addr](), roles: map[netip.Addr]role{},
	}
}

// Advertise implements advertise.Advertiser.
func (a *Armer) Advertise(vips ...netip.Addr) { a.setRole(active, vips) }

// Hold implements advertise.Advertiser.
func (a *Armer) Hold(vips ...netip.Addr) { a.setRole(standby, vips) }

// Drop implements advertise.Advertiser.
func (a *Armer) Drop(vips ...netip.Addr) { a.setRole(dropped, vips) }

func (a *Armer) setRole(to role, vips []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, vip := range vips {
		a.roles[vip] = to
	}
	a.changed.Add(vips...)
}

// Update implements advertise.Advertiser.
func (a *Armer) Update(view *state.View) {
	next := poolStateOf(view, a.env.Peers(), a.link)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !reflect.DeepEqual(a.pool, next) {
		a.pool = next
		a.poolChanged.Store(true)
		a.changed.Signal.Notify()
	}
}

// Claimed reports that another host has announced a VIP, which disarms it. It never blocks.
func (a *Armer) Claimed(vip netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.roles[vip] == active {
		a.claimed.Add(vip)
	}
}

// Repair rewrites the table. It never blocks.
func (a *Armer) Repair() {
	a.outdated.Store(true)
	a.changed.Signal.Notify()
}

// Run implements advertise.Advertiser. It may be called again after it has returned.
func (a *Armer) Run(ctx context.Context) error {
	renew := time.NewTicker(renewInterval)
	defer renew.Stop()
	a.Repair()
	retries := backoff.New(minRetry, maxRetry)
	failures := 0
	for {
		select {
		case <-ctx.Done():
			return a.finish()
		case <-renew.C:
			a.outdated.Store(true)
		case <-a.claimed.Signal:
			// Another host's announcement has disarmed the VIP in the kernel, although this director is still active.
			// The rest of that host's burst would disarm it again, so the VIP is armed after a pause.
			wakeup.Sleep(ctx, claimDelay)
			a.changed.Add(slices.Collect(maps.Keys(a.claimed.Take()))...)
		case <-a.changed.Signal:
		}
		if !a.hasLink() {
			a.publish(Status{})
			continue
		}
		// After a stall, the roles may be outdated. Arming a VIP that a peer has taken would make this kernel compete
		// with that peer, so the next decision comes first.
		if !a.fresh() {
			wakeup.Sleep(ctx, wakeup.Debounce)
			a.changed.Signal.Notify()
			continue
		}
		err := a.reconcile()
		if err == nil {
			retries.Reset()
			failures = 0
			a.publish(Status{Answers: len(a.lone) > 0})
			continue
		}
		failures++
		if failures >= maxFailures {
			a.publish(Status{Answers: a.foundLone, Unavailable: true})
		}
		a.env.RetryLog.Warn("Failed to let the kernel answer for VIPs while the director is down; retrying", "error", err)
		wakeup.Sleep(ctx, retries.Next())
		a.Repair()
	}
}

// Status returns the state of the rules. It never blocks.
func (a *Armer) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	disabled := a.pool.settings.Index != 0 && !a.pool.enabled
	return a.status.Or(Status{Unavailable: disabled})
}

func (a *Armer) publish(status Status) {
	a.mu.Lock()
	changed := a.status != status
	a.status = status
	a.mu.Unlock()
	if changed {
		a.env.Reevaluate()
	}
}

func (a *Armer) hasLink() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pool.settings.Index != 0
}

// finish removes the table after a handover, and otherwise applies exitLifetime. That does not limit the
// answers of a lone director.
func (a *Armer) finish() error {
	a.mu.Lock()
	clear(a.roles)
	a.mu.Unlock()
	err := a.observe()
	if a.armed == nil {
		return err // The table is that of the previous process, and its VIPs may depend on it.
	}
	view := a.env.View()
	needed := slices.ContainsFunc(slices.Concat(a.armed.list(), a.lone.list()), func(vip netip.Addr) bool {
		holder := view.Groups[view.GroupOf(vip)].Holder
		return holder == "" || holder == a.env.Node
	})
	if !needed {
		return errors.Join(err, a.kernel.Remove(a.link))
	}
	return errors.Join(err, a.kernel.Arm(a.link, a.armed.list(), exitLifetime))
}
