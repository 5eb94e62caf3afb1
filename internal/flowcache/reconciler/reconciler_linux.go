// Package reconciler runs a node's flow cache in its agent. Start with Reconciler.Run.
package reconciler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/program"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/tcfilter"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/untracked"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// collectInterval is how often IPVS updates its counters too.
	collectInterval = 2 * time.Second
	// auditInterval is how often devices and filters are compared with the desired state.
	auditInterval = 10 * time.Second
)

var tagger = untracked.Tagger{Timeout: netns.DefaultTimeout}

// Config configures a Reconciler. All fields are required.
type Config struct {
	// Enabled is false if the Reconciler must only remove an earlier process's cache.
	Enabled  bool
	StateDir string
	// MaxFlows is the capacity of the cache.
	MaxFlows uint32
	// Refusal, which is usually nil, is why the cache must not be loaded.
	Refusal error
	// Changed is called when the Status has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Reconciler owns the cache of one node. A failure leaves traffic on the default path.
type Reconciler struct {
	cfg     Config
	desired atomic.Pointer[flowcache.Desired]
	status  atomic.Pointer[flowcache.Status]
	wake    wakeup.Signal

	// The remaining fields belong to Run. cache is nil while none is loaded.
	cache    *program.Cache
	applied  flowcache.Desired
	counters counters
	// idle means that the last reconcile had nothing to cache, and that the cache is stopped.
	idle bool
}

// New returns a Reconciler.
func New(cfg Config) *Reconciler {
	r := &Reconciler{cfg: cfg, wake: wakeup.NewSignal(), counters: counters{file: filepath.Join(cfg.StateDir, hits.FileName)}}
	r.status.Store(&flowcache.Status{})
	return r
}

// SetDesired does not block. The caller must not modify the state afterward.
func (r *Reconciler) SetDesired(desired flowcache.Desired) {
	before := r.desired.Swap(&desired)
	same := before != nil && maps.Equal(before.Services, desired.Services) && maps.Equal(before.Pods, desired.Pods)
	if !same || before.Uninstalled != desired.Uninstalled {
		r.wake.Notify()
	}
}

// Status returns the result of the last reconcile.
func (r *Reconciler) Status() flowcache.Status { return *r.status.Load() }

// Run reconciles the calling thread's network namespace until ctx ends, and then removes the filters.
func (r *Reconciler) Run(ctx context.Context) {
	r.warn(r.counters.restore())
	if !r.cfg.Enabled {
		// An earlier process may have run with the cache, and has then left its qdiscs on the interfaces.
		r.warn(errors.Join(tagger.Remove(ctx), r.removeExcept(nil)))
		return
	}
	defer func() { r.warn(r.stop(context.WithoutCancel(ctx))) }()
	var nextAudit time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
			nextAudit = time.Time{}
		case <-time.After(wakeup.NextTick(collectInterval)):
			r.collect(ctx)
		}
		if desired := r.desired.Load(); desired != nil && time.Now().After(nextAudit) {
			nextAudit = time.Now().Add(auditInterval - collectInterval/2)
			r.publish(r.reconcile(ctx, *desired))
		}
	}
}

func (r *Reconciler) warn(err error) {
	if err != nil {
		r.cfg.Log.Warn("Failed to maintain the flow cache", "error", err)
	}
}

func (r *Reconciler) publish(status flowcache.Status, err error) {
	if err != nil {
		const remedy = "; check the kernel's version, modules and JIT compiler, and whether seccomp or SELinux forbids eBPF"
		status = flowcache.Status{Reason: v1alpha1.ReasonFlowCacheFailed, Message: "traffic takes the default path: " + err.Error() + remedy}
	}
	if *r.status.Swap(&status) != status {
		r.cfg.Log.Info("The state of the flow cache changed", "reason", status.Reason, "message", status.Message)
		r.cfg.Changed()
	}
}

func (r *Reconciler) collect(ctx context.Context) {
	if r.cache == nil {
		return
	}
	added, err := r.cache.Hits()
	r.warn(errors.Join(err, r.counters.add(ctx, added, r.applied.Addresses)))
}

// Remove deletes the qdiscs and the counters, which Run leaves for the next process. It must not run beside Run.
func (r *Reconciler) Remove(context.Context) error {
	if err := r.restoreExcept(nil); err != nil {
		return err
	}
	return r.counters.remove()
}

// stop unloads the cache, and saves its last hits. The qdiscs stay, because changing one drops the queued packets.
func (r *Reconciler) stop(ctx context.Context) error {
	errs := tagger.Remove(ctx)
	for _, index := range r.counters.report.Devices {
		errs = errors.Join(errs, onDevice(index, tcfilter.Detach))
	}
	if r.cache != nil {
		r.collect(ctx)
		r.cache.Close()
		r.cache = nil
	}
	r.applied = flowcache.Desired{}
	return errs
}

// onDevice changes a device, unless it no longer exists.
func onDevice(index int, change func(netlink.Link) error) error {
	device, err := netlink.LinkByIndex(index)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return err
	}
	return change(device)
}

func (r *Reconciler) reconcile(ctx context.Context, desired flowcache.Desired) (status flowcache.Status, err error) {
	if !desired.Caches(netstate.TCP) && !desired.Caches(netstate.UDP) {
		if !r.idle {
			err = r.stop(ctx)
		}
		r.idle = err == nil
		if desired.Uninstalled {
			// The agent cannot decide this when it exits, because Helm has deleted its permissions by then.
			return status, errors.Join(err, r.Remove(ctx))
		}
		r.warn(r.counters.setServices(desired.Services))
		return status, err
	}
	r.idle = false
	if r.cfg.Refusal != nil {
		return status, r.cfg.Refusal
	}
	if r.cache == nil {
		if r.cache, err = program.Load(r.cfg.MaxFlows); err != nil {
			return status, err
		}
	}
	if err := r.update(desired); err != nil {
		r.warn(r.stop(ctx))
		return status, err
	}
	t, err := observe(ctx, desired.Pods)
	if err != nil {
		return status, err
	}
	return r.attach(t)
}

func (r *Reconciler) update(desired flowcache.Desired) (err error) {
	// A cached flow bypasses the node's rules, and until it expires it would keep reaching a pod that has left them.
	// All flows are therefore learned again when the pods change.
	if !maps.Equal(desired.Pods, r.applied.Pods) {
		err = r.cache.Invalidate()
	}
	if !maps.Equal(desired.Services, r.applied.Services) {
		err = errors.Join(err, r.cache.SetServices(desired.Services))
		r.warn(r.counters.setServices(desired.Services))
	}
	r.applied = desired
	return err
}

func (r *Reconciler) attach(t topology) (flowcache.Status, error) {
	var selected []int
	for _, index := range slices.Sorted(maps.Keys(t.devices)) {
		// A device that has the cache keeps it, because removing a qdisc drops packets.
		t.pods[index] = t.pods[index] || slices.Contains(r.counters.report.Devices, index)
		if t.selects(t.devices[index]) {
			selected = append(selected, index)
		}
	}
	errs := errors.Join(r.removeExcept(selected), r.cache.SetLoop(t.loop().Index))
	r.counters.loopMAC = t.loop().HardwareAddr.String()
	cachesTCP := r.applied.Caches(netstate.TCP)
	var foreign, tagged []string
	for _, index := range selected {
		name := t.devices[index].Attrs().Name
		switch err := tcfilter.Attach(t.devices[index], r.cache.Programs()); {
		case errors.Is(err, tcfilter.ErrForeign):
			foreign = append(foreign, name)
		case err != nil && !errors.Is(err, unix.ENODEV):
			errs = cmp.Or(errs, fmt.Errorf("interface %s: %w", name, err))
		case err == nil && cachesTCP && t.devices[index].Attrs().MasterIndex == 0:
			tagged = append(tagged, name)
		}
	}
	errs = cmp.Or(errs, tagger.Set(tagged))
	switch {
	case len(selected) == 0:
		return flowcache.Status{}, errors.New("the node has no supported Ethernet interface")
	case len(foreign) > 0:
		const listed = 3
		names := strings.Join(foreign[:min(len(foreign), listed)], ", ")
		message := fmt.Sprintf("traffic on %d of %d interfaces takes the default path, because %s: %s",
			len(foreign), len(selected), tcfilter.ErrForeign, names)
		return flowcache.Status{Reason: v1alpha1.ReasonOtherDataPlane, Message: message}, errs
	default:
		return flowcache.Status{Reason: v1alpha1.ReasonFlowCacheAttached, Message: "the flow cache is attached"}, errs
	}
}

// removeExcept restores all recorded devices except these, and records these.
func (r *Reconciler) removeExcept(keep []int) error {
	if err := r.restoreExcept(keep); err != nil {
		return err
	}
	r.warn(r.counters.setDevices(keep))
	return nil
}

func (r *Reconciler) restoreExcept(keep []int) error {
	for _, index := range r.counters.report.Devices {
		if slices.Contains(keep, index) {
			continue
		}
		if err := onDevice(index, tcfilter.Remove); err != nil {
			return err
		}
	}
	return nil
}
