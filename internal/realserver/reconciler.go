package realserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Host is a network namespace to configure as a real server. loopback.RealServer implements it.
type Host interface {
	// Observe reads the current state.
	Observe(context.Context) (loopback.RealServerState, error)
	// Configure records the original values of the sysctls, and then sets them.
	Configure(context.Context, []loopback.Setting) error
	// Prepare adds the VIPs to lo, and removes those that it added earlier and that are not listed.
	Prepare(context.Context, []netip.Addr) error
	// Watch reports changes of the addresses on lo until ctx ends.
	Watch(context.Context) (<-chan netdev.Link, error)
	// Restore removes the VIPs that Prepare added, and then restores the sysctls.
	Restore(context.Context) error
}

const (
	// repairDelay is the pause after a repair. It limits the cost of a conflict with another program.
	repairDelay = 100 * time.Millisecond
	// minBackoff is the first delay after a failed check. It doubles up to Reconciler.Interval.
	minBackoff = time.Second
)

// Source supplies a desired state that changes while a Reconciler runs.
type Source interface {
	// Desired returns the current desired state.
	Desired() Desired
	// Changed signals that Desired has changed for a reason other than its Until.
	Changed() <-chan struct{}
	// Checked receives the result of each check.
	Checked(Outcome)
}

// Desired is the desired state of a host.
type Desired struct {
	VIPs []netip.Addr
	// Lingering VIPs are kept while they are on lo, but are not added again.
	Lingering []netip.Addr
	// Until is when this state expires. It is zero if it does not.
	Until time.Time
}

// Reconciler configures a host as a real server and repairs the configuration. It is not safe for
// concurrent use.
type Reconciler struct {
	Host Host
	// VIPs is the fixed desired state. Run ignores it if Source is set.
	VIPs   []netip.Addr
	Source Source
	// Interval is the time between checks, which find the changes that the kernel does not report.
	Interval time.Duration
	Log      *slog.Logger

	// conflicts and lastError suppress repeated log messages.
	conflicts []string
	lastError string
	retries   *backoff.Backoff // nil after a successful check
}

// SetUp configures the host once. It changes nothing if the host has Conflicts, and undoes its
// changes if a later step fails.
func (r *Reconciler) SetUp(ctx context.Context) error {
	state, err := r.Host.Observe(ctx)
	if err != nil {
		return fmt.Errorf("reading the host's state: %w", err)
	}
	if conflicts := Conflicts(r.VIPs, state); len(conflicts) > 0 {
		return errors.New(strings.Join(conflicts, "; "))
	}
	if _, err := r.apply(ctx, r.VIPs, state, "Configured"); err != nil {
		// The step may have failed because ctx has ended, and the host must be restored all the same.
		return errors.Join(err, r.Host.Restore(context.WithoutCancel(ctx)))
	}
	return nil
}

// Run checks and repairs the host at startup, at each Interval, and whenever its addresses change.
// It logs and retries failures. It returns when ctx ends, or when Source has no desired or lingering
// VIP left. The host is no longer in use then, and the caller may restore it.
func (r *Reconciler) Run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	ticker := time.NewTicker(r.Interval)
	defer ticker.Stop()
	changes := r.watch(ctx)
	defer func() {
		stop()
		for open := changes != nil; open; {
			_, open = <-changes
		}
	}()
	for {
		desired, desiredChanged := Desired{VIPs: r.VIPs}, (<-chan struct{})(nil)
		if r.Source != nil {
			desired, desiredChanged = r.Source.Desired(), r.Source.Changed()
		}
		deviated, done := r.check(ctx, desired)
		if done || ctx.Err() != nil {
			return
		}
		if deviated {
			wakeup.Sleep(ctx, repairDelay)
		}
		select {
		case <-ctx.Done():
		case _, ok := <-changes:
			if !ok {
				changes = nil // The next tick restarts the watch.
			}
		case <-desiredChanged:
		case <-r.earlyCheck(desired):
		case <-ticker.C:
			if changes == nil {
				changes = r.watch(ctx)
			}
		}
	}
}

// watch returns nil if the watch cannot be started.
func (r *Reconciler) watch(ctx context.Context) <-chan netdev.Link {
	changes, err := r.Host.Watch(ctx)
	if err != nil {
		r.Log.Warn("Failed to watch addresses; relying on periodic checks", "error", err)
		return nil
	}
	return changes
}

// earlyCheck fires when a retry is due or the desired state expires. It is nil if neither applies.
func (r *Reconciler) earlyCheck(desired Desired) <-chan time.Time {
	switch {
	case r.retries != nil:
		return time.After(r.retries.Next())
	case !desired.Until.IsZero():
		return time.After(max(time.Until(desired.Until), time.Nanosecond))
	}
	return nil
}

// check repairs deviations and reports whether there were any. done means that Source has no VIP
// left for this host.
func (r *Reconciler) check(ctx context.Context, desired Desired) (deviated, done bool) {
	state, err := r.Host.Observe(ctx)
	if err == nil {
		vips := desired.VIPs
		if r.Source != nil {
			vips = applicable(desired, state)
			if len(vips)+len(desired.VIPs) == 0 {
				return false, true
			}
		}
		r.logConflicts(Conflicts(vips, state))
		// A host that cannot have any of the VIPs is not modified.
		deviated = len(vips)+len(state.Recorded) > 0 && len(Deviations(vips, state)) > 0
		if deviated {
			state, err = r.apply(ctx, vips, state, "Repaired")
		}
	}
	if ctx.Err() != nil {
		return false, false
	}
	r.recordResult(err)
	if r.Source != nil {
		r.Source.Checked(outcome(desired, state, err))
	}
	return deviated, false
}

// applicable returns the desired VIPs that were already added or have no conflict, and the
// lingering VIPs that are still on lo.
func applicable(desired Desired, state loopback.RealServerState) (vips []netip.Addr) {
	for _, vip := range desired.VIPs {
		// A conflict that appears later is no reason to remove a VIP that is carrying connections. It only keeps
		// new VIPs from being added.
		if slices.Contains(state.Recorded, vip) || len(Conflicts([]netip.Addr{vip}, state)) == 0 {
			vips = append(vips, vip)
		}
	}
	for _, vip := range desired.Lingering {
		if _, found := onLoopback(vip, state); found {
			vips = append(vips, vip)
		}
	}
	return vips
}

// logConflicts logs each new conflict. The administrator owns these settings, so they are not repaired.
func (r *Reconciler) logConflicts(conflicts []string) {
	for _, conflict := range conflicts {
		if !slices.Contains(r.conflicts, conflict) {
			r.Log.Warn("The host's configuration conflicts with direct routing", "what", conflict)
		}
	}
	r.conflicts = conflicts
}

// recordResult updates the backoff, and logs err unless it repeats the previous error.
func (r *Reconciler) recordResult(err error) {
	if err == nil {
		r.lastError, r.retries = "", nil
		return
	}
	if r.retries == nil {
		r.retries = backoff.New(minBackoff, r.Interval)
	}
	if text := err.Error(); text != r.lastError {
		r.Log.Error("Failed to repair the real server configuration; retrying", "error", err)
		r.lastError = text
	}
}

// apply fixes the deviations, verifies the result, and logs message for each fix. It returns the
// new state even if a fix failed. The sysctls come first, or the host would answer ARP for a VIP.
func (r *Reconciler) apply(ctx context.Context, vips []netip.Addr, state loopback.RealServerState, message string) (loopback.RealServerState, error) {
	err := r.Host.Configure(ctx, Settings(state))
	if err == nil {
		err = r.Host.Prepare(ctx, vips)
	}
	after, observeErr := r.Host.Observe(ctx)
	if observeErr != nil {
		return loopback.RealServerState{}, errors.Join(err, fmt.Errorf("verifying: %w", observeErr))
	}
	remaining := Deviations(vips, after)
	for _, d := range Deviations(vips, state) {
		if !slices.Contains(remaining, d) {
			r.Log.Info(message, "what", d.Subject, "found", d.Found, "now", d.Want)
		}
	}
	if err == nil && len(remaining) > 0 {
		err = fmt.Errorf("another program reverted the change: %s", remaining[0])
	}
	return after, err
}
