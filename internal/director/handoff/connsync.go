package handoff

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// syncRetryInterval is the time between attempts to start the sync daemons.
const syncRetryInterval = 5 * time.Second

// SyncKernel runs the IPVS sync daemons.
type SyncKernel interface {
	// SyncConnections starts, stops or repairs the daemons.
	SyncConnections(context.Context, ipvs.Sync) (ipvs.SyncState, error)
	WatchLink(context.Context, string) (<-chan netdev.Link, error)
}

// SyncStatus is the status of connection sync.
type SyncStatus struct {
	Enabled bool
	// Running is true if both daemons are running. Source is the address that they send from.
	Running bool
	Source  netip.Addr
	// Ports and AddressLost are those of ipvs.SyncState.
	Ports       int
	AddressLost bool
	// Cold is true until ColdUntil, while the kernel may lack connections of the other directors.
	// Clients would lose those if this director took over.
	Cold      bool
	ColdUntil time.Time
	// Err is why the last attempt to start the daemons failed.
	Err error
}

// ConnSync keeps the kernel's sync daemons configured as the pool specifies.
type ConnSync struct {
	// Correct is staleflows.Run, or nil. Set it before Run.
	Correct func(ctx context.Context, daemon ipvs.SyncDaemon, running ipvs.SyncState) error

	env            *state.Env
	kernel         SyncKernel
	recheck, audit wakeup.Signal

	// The following fields belong to Run. The last request was applied while the primary link was
	// as binding describes.
	applied      *ipvs.Sync
	binding      string
	reportedCold bool
	// stopCorrecting is nil unless Correct runs.
	stopCorrecting func()

	mu    sync.Mutex
	state ipvs.SyncState
	err   error
}

// NewConnSync returns a ConnSync.
func NewConnSync(env *state.Env, k SyncKernel) *ConnSync {
	return &ConnSync{env: env, kernel: k, recheck: wakeup.NewSignal(), audit: wakeup.NewSignal()}
}

// Recheck reports that the settings, the link or the peers may have changed. It never blocks.
func (c *ConnSync) Recheck() { c.recheck.Notify() }

// Audit reports that another program has stopped a daemon. It never blocks.
func (c *ConnSync) Audit() { c.audit.Notify() }

// Run configures and audits the daemons until ctx ends. They keep running afterward.
func (c *ConnSync) Run(ctx context.Context) {
	var (
		watched   string
		changes   <-chan netdev.Link
		nextAudit time.Time
	)
	stopWatch := func() {}
	defer func() { stopWatch() }()
	defer c.restartCorrections(ctx, ipvs.SyncDaemon{}, ipvs.SyncState{})
	for {
		desired, ready := c.desired()
		if ready && (!time.Now().Before(nextAudit) || !reflect.DeepEqual(c.applied, &desired) || c.binding != c.currentBinding()) {
			nextAudit = time.Now().Add(programmer.AuditInterval)
			if c.apply(ctx, desired) != nil {
				nextAudit = time.Now().Add(syncRetryInterval)
			}
			if desired.Interface != watched {
				stopWatch()
				watched = desired.Interface
				changes, stopWatch = c.watch(ctx, watched)
			}
		}
		delay := c.reportCold()
		if ready {
			delay = min(delay, time.Until(nextAudit))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		case <-c.recheck:
		case <-c.audit:
			nextAudit = time.Time{}
		case _, open := <-changes:
			if open {
				nextAudit = time.Time{}
			} else {
				changes, watched = nil, ""
			}
		}
	}
}

// watch watches the daemons' interface, unless it is the primary link, which is watched already.
func (c *ConnSync) watch(ctx context.Context, name string) (<-chan netdev.Link, context.CancelFunc) {
	if name == "" || name == c.env.View().Primary().Name {
		return nil, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	changes, err := c.kernel.WatchLink(ctx, name)
	if err != nil {
		c.env.Log.Warn("Failed to watch the connection sync interface; relying on the periodic audit", "interface", name, "error", err)
		return nil, cancel
	}
	return changes, cancel
}

// desired returns the configuration of the daemons, or false if it must not be applied yet. While
// the peers are unknown, the guard would block them all, even those that the previous process
// admitted.
func (c *ConnSync) desired() (ipvs.Sync, bool) {
	view, set := c.env.View(), c.env.Peers()
	link, settings := view.Primary(), view.Pool.ConnectionSync
	if view.Host.Err != nil || !link.Exists() {
		return ipvs.Sync{}, false
	}
	if !settings.Enabled {
		return ipvs.Sync{}, true
	}
	desired := ipvs.Sync{SyncDaemon: ipvs.SyncDaemon{
		Interface: cmp.Or(settings.Interface, link.Name), ID: settings.ID, Group: settings.Group, Port: settings.Port,
	}}
	for _, peer := range set.List {
		if peer.SyncAddress.IsValid() {
			desired.Members = append(desired.Members, peer.SyncAddress)
		}
	}
	slices.SortFunc(desired.Members, netip.Addr.Compare)
	return desired, set.Known
}

// currentBinding describes the properties of the primary link that the daemons depend on.
func (c *ConnSync) currentBinding() string {
	link := c.env.View().Primary()
	own := c.env.WithoutVIPs(link.Addresses)
	if state.Source(own, netip.Addr.Is4).IsValid() {
		own = slices.DeleteFunc(own, func(p netip.Prefix) bool { return p.Addr().Is6() })
	}
	return fmt.Sprint(link.Index, link.Up, own)
}

func (c *ConnSync) apply(ctx context.Context, desired ipvs.Sync) error {
	binding := c.currentBinding()
	current, err := c.kernel.SyncConnections(ctx, desired)
	if ctx.Err() != nil {
		return err
	}
	c.applied, c.binding = &desired, binding
	c.mu.Lock()
	before, errChanged := c.state, fmt.Sprint(c.err) != fmt.Sprint(err)
	c.state, c.err = current, err
	c.mu.Unlock()
	if errChanged && err != nil {
		c.env.Log.Warn("Failed to start connection sync", "error", err)
	}
	if current.Running && current.Since != before.Since {
		c.env.Log.Info("Connection sync is running", "interface", desired.Interface, "syncID", desired.ID,
			"from", current.Source, "to", current.Group, "ports", current.Ports)
	}
	if current != before || c.stopCorrecting == nil {
		c.restartCorrections(ctx, desired.SyncDaemon, current)
	}
	if errChanged || current != before {
		c.env.Changed(netstate.Key{})
		c.env.Reevaluate()
	}
	return err
}

// restartCorrections stops Correct, and starts it again if the daemons run.
func (c *ConnSync) restartCorrections(ctx context.Context, daemon ipvs.SyncDaemon, current ipvs.SyncState) {
	if c.stopCorrecting != nil {
		c.stopCorrecting()
		c.stopCorrecting = nil
	}
	if c.Correct == nil || !current.Running || !current.Source.IsValid() {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			if err := c.Correct(ctx, daemon, current); err != nil {
				c.env.RetryLog.Warn("Failed to remove synced UDP flows of former real servers; retrying", "error", err)
			}
			wakeup.Sleep(ctx, syncRetryInterval)
		}
	})
	c.stopCorrecting = func() {
		cancel()
		running.Wait()
	}
}

// reportCold reports a change of SyncStatus.Cold, and returns the time until the next one.
func (c *ConnSync) reportCold() time.Duration {
	status := c.Status()
	if status.Cold != c.reportedCold {
		c.reportedCold = status.Cold
		c.env.Changed(netstate.Key{})
		c.env.Reevaluate()
	}
	if !status.Cold {
		return math.MaxInt64
	}
	return time.Until(status.ColdUntil)
}

// Status returns the current status. A director is cold for the preemption delay after its daemons
// started, by when its peers have sent every connection that carries traffic. If the daemons cannot
// run, waiting is pointless and the director is not cold.
func (c *ConnSync) Status() SyncStatus {
	pool, now := c.env.View().Pool, c.env.Clock.Boot()
	c.mu.Lock()
	defer c.mu.Unlock()
	status := SyncStatus{
		Enabled: pool.ConnectionSync.Enabled, Running: c.state.Running, Ports: c.state.Ports, AddressLost: c.state.AddressLost,
		Source: c.state.Source, Err: c.err,
	}
	remaining := pool.Election.Preemption.Delay
	if c.state.Running {
		remaining -= now - c.state.Since
	}
	if status.Enabled && c.err == nil && remaining > 0 {
		status.Cold, status.ColdUntil = true, time.Now().Add(remaining)
	}
	return status
}
