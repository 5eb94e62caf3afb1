// Package arming decides for which VIPs the kernel answers ARP and NDP when no director process does.
// Package failstatic has the rules. Start with poolState.decide.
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
)

// Kernel has the methods of failstatic.Tables.
type Kernel interface {
	Install(failstatic.Settings) error
	Arm(link string, vips []netip.Addr, lifetime time.Duration) error
	Armed(link string) ([]netip.Addr, error)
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

	mu    sync.Mutex
	roles map[netip.Addr]role
	pool  poolState

	// These belong to Run. The kernel may since have disarmed a VIP.
	armed     map[netip.Addr]bool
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
	for {
		select {
		case <-ctx.Done():
			return a.finish()
		case <-renew.C:
			a.outdated.Store(true)
		case <-a.claimed.Signal:
			wakeup.Sleep(ctx, claimDelay)
			a.changed.Add(slices.Collect(maps.Keys(a.claimed.Take()))...)
		case <-a.changed.Signal:
		}
		if !a.hasLink() {
			continue
		}
		if !a.fresh() {
			wakeup.Sleep(ctx, wakeup.Debounce)
			a.changed.Signal.Notify()
			continue
		}
		err := a.reconcile()
		if err == nil {
			retries.Reset()
			continue
		}
		a.env.RetryLog.Warn("Failed to let the kernel answer for VIPs while the director is down; retrying", "error", err)
		wakeup.Sleep(ctx, retries.Next())
		a.Repair()
	}
}

func (a *Armer) hasLink() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pool.settings.Index != 0
}

func (a *Armer) reconcile() error {
	outdated := a.outdated.Swap(false)
	if outdated {
		if err := a.observe(); err != nil {
			return err
		}
	}
	settings, toArm, toDisarm := a.plan(a.poolChanged.Swap(false) || outdated)
	if !outdated && len(toArm)+len(toDisarm) == 0 {
		return nil
	}
	if len(a.armed) == 0 {
		// The table costs time for every packet.
		a.installed = failstatic.Settings{}
		return a.kernel.Remove(a.link)
	}
	if !reflect.DeepEqual(a.installed, settings) {
		if err := a.kernel.Install(settings); err != nil {
			return err
		}
		a.installed = settings
	}
	return errors.Join(a.kernel.Arm(a.link, toDisarm, 0), a.kernel.Arm(a.link, toArm, failstatic.Lifetime))
}

func (a *Armer) observe() error {
	vips, err := a.kernel.Armed(a.link)
	a.installed = failstatic.Settings{}
	a.armed = make(map[netip.Addr]bool, len(vips))
	for _, vip := range vips {
		a.armed[vip] = true
	}
	return err
}

// plan evaluates the changed VIPs, or all, and updates armed.
func (a *Armer) plan(all bool) (_ failstatic.Settings, toArm, toDisarm []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if all {
		a.changed.Add(slices.Collect(maps.Keys(a.roles))...)
		a.changed.Add(slices.Collect(maps.Keys(a.armed))...)
	}
	view := a.env.View()
	for vip := range a.changed.Take() {
		role := a.roles[vip]
		if role == unknown && a.env.IsVIP(vip) {
			role = standby // It has not been reconciled yet.
		}
		switch action := a.pool.decide(role, view.GroupOf(vip)); {
		case action == arm:
			a.armed[vip] = true
			toArm = append(toArm, vip)
		case action == disarm && a.armed[vip]:
			delete(a.armed, vip)
			toDisarm = append(toDisarm, vip)
		}
		if a.roles[vip] == dropped {
			delete(a.roles, vip)
		}
	}
	return a.pool.settings, toArm, toDisarm
}

// finish removes the table after a handover, and otherwise applies exitLifetime.
func (a *Armer) finish() error {
	a.mu.Lock()
	clear(a.roles)
	a.mu.Unlock()
	vips, err := a.kernel.Armed(a.link)
	view := a.env.View()
	needed := slices.ContainsFunc(vips, func(vip netip.Addr) bool {
		holder := view.Groups[view.GroupOf(vip)].Holder
		return holder == "" || holder == a.env.Node
	})
	if err != nil || !needed {
		return errors.Join(err, a.kernel.Remove(a.link))
	}
	return a.kernel.Arm(a.link, vips, exitLifetime)
}
