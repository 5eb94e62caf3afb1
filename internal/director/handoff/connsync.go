package handoff

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/bulksync"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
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
	// Transfer is the progress of the transfer of the active directors' tables.
	Transfer bulksync.Status
	// Err is why the last attempt to start the daemons failed.
	Err error
}

// SyncAccess is how a director takes part in the daemons' protocol. With the zero value, it leaves all to the kernel.
type SyncAccess struct {
	// Open is syncwire.Open.
	Open      func(ipvs.SyncDaemon, ipvs.SyncState) (syncwire.Channel, error)
	Marks     Marks
	Transfers TransferRecord
}

// TransferRecord keeps bulksync.Status.Received for as long as the daemons run. See ipvs.Syncer.
type TransferRecord interface {
	Transferred() uint32
	SetTransferred(groups uint32) error
}

// ConnSync keeps the kernel's sync daemons configured as the pool specifies, and runs the exchange beside them.
type ConnSync struct {
	env            *state.Env
	kernel         SyncKernel
	access         SyncAccess
	host           syncHost
	recheck, audit wakeup.Signal

	// The following fields belong to Run. The last request was applied while the primary link was
	// as binding describes.
	applied      *ipvs.Sync
	binding      string
	noCarrier    bool
	reportedCold bool
	reported     bulksync.Status
	// stopExchange is nil unless the exchange runs.
	stopExchange func()

	mu    sync.Mutex
	state ipvs.SyncState
	err   error
	// exchange is the last one that was started, or nil.
	exchange *exchange
	// heardAt is warmUp.heardAt.
	heardAt time.Time
}

// NewConnSync returns a ConnSync. Tables are not read while urgent is held.
func NewConnSync(env *state.Env, k SyncKernel, access SyncAccess, store Store, node Node, urgent *wakeup.Gate) *ConnSync {
	return &ConnSync{
		env: env, kernel: k, access: access, host: syncHost{Marks: access.Marks, Node: node, env: env, store: store, urgent: urgent},
		recheck: wakeup.NewSignal(), audit: wakeup.NewSignal(),
	}
}

// UpdateVIP reports that the kernel's state of a VIP may have changed. It never blocks.
func (c *ConnSync) UpdateVIP(key netstate.Key) {
	if e := c.currentExchange(); e != nil && key.Addr.IsValid() {
		e.updateVIP(key)
	}
}

// Arrivals returns what has come from the other directors, or the zero value without connection sync.
func (c *ConnSync) Arrivals() Arrivals {
	c.mu.Lock()
	e, daemons := c.exchange, c.state
	c.mu.Unlock()
	if e == nil || !daemons.Running {
		return Arrivals{}
	}
	arrivals := e.arrivals()
	arrivals.Ports = daemons.Ports
	return arrivals
}

func (c *ConnSync) currentExchange() *exchange {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exchange
}

// Recheck reports that the settings, the link or the peers may have changed. It never blocks, and must be
// called about twice a second.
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
	defer c.restartExchange(ctx, ipvs.SyncDaemon{}, ipvs.SyncState{})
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
		c.advanceTransfer()
		delay := c.reportProgress()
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
		case link, open := <-changes:
			if open {
				nextAudit = time.Time{}
				c.linkChanged(link)
			} else {
				changes, watched = nil, ""
			}
		}
	}
}

// linkChanged repeats the transfer if the daemons' own interface has lost or regained its carrier. The loss makes the
// status incomplete, and the return ends the wait after the failure that follows.
func (c *ConnSync) linkChanged(link netdev.Link) {
	interrupted := c.noCarrier || !link.Running
	c.noCarrier = !link.Running
	if interrupted && c.stopExchange != nil {
		c.exchange.restart(allGroups)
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
	// Only this goroutine writes these. The new state must not be published with the progress of former daemons.
	before, errChanged := c.state, fmt.Sprint(c.err) != fmt.Sprint(err)
	if current != before || c.stopExchange == nil {
		c.restartExchange(ctx, desired.SyncDaemon, current)
	}
	c.mu.Lock()
	c.state, c.err = current, err
	c.mu.Unlock()
	if errChanged && err != nil {
		c.env.Log.Warn("Failed to start connection sync", "error", err)
	}
	if current.Running && current.Since != before.Since {
		c.env.Log.Info("Connection sync is running", "interface", desired.Interface, "syncID", desired.ID,
			"from", current.Source, "to", current.Group, "ports", current.Ports)
	}
	if errChanged || current != before {
		c.env.Changed(netstate.Key{})
		c.env.Reevaluate()
	}
	return err
}

// restartExchange stops the exchange, and starts a new one if the daemons run.
func (c *ConnSync) restartExchange(ctx context.Context, daemon ipvs.SyncDaemon, current ipvs.SyncState) {
	if c.stopExchange != nil {
		c.stopExchange()
		c.stopExchange = nil
	}
	if c.access.Open == nil || !current.Running || !current.Source.IsValid() {
		return
	}
	e := &exchange{
		syncHost: c.host, changed: c.recheck, outages: outages{}, messageAt: map[netip.Addr]time.Time{},
		receiver: bulksync.NewReceiver(len(c.env.View().Groups), c.access.Transfers.Transferred()),
	}
	e.request()
	c.mu.Lock()
	c.exchange = e
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { e.run(ctx, func() (syncwire.Channel, error) { return c.access.Open(daemon, current) }) })
	c.stopExchange = func() {
		cancel()
		running.Wait()
	}
}

// advanceTransfer requests what is missing. A transfer that makes progress keeps a cold director cold, but never
// makes a warm one cold.
func (c *ConnSync) advanceTransfer() {
	if c.stopExchange == nil {
		return
	}
	c.exchange.request()
	if !c.Status().Cold {
		c.exchange.cover()
	}
	if _, heardAt := c.exchange.status(); c.reportedCold {
		c.mu.Lock()
		c.heardAt = heardAt
		c.mu.Unlock()
	}
}

// reportProgress reports a change of SyncStatus.Cold or Transfer, and returns the time until Cold may end.
func (c *ConnSync) reportProgress() time.Duration {
	status := c.Status()
	if status.Running && status.Transfer.Received != c.reported.Received {
		c.env.Log.Info("The number of groups with transferred connections has changed", "groups", bits.OnesCount32(status.Transfer.Received))
		if err := c.access.Transfers.SetTransferred(status.Transfer.Received); err != nil {
			c.env.RetryLog.Warn("Failed to record the transfer of connections; the next process will repeat it", "error", err)
		}
	}
	if status.Cold != c.reportedCold || status.Transfer != c.reported {
		c.reportedCold, c.reported = status.Cold, status.Transfer
		c.env.Changed(netstate.Key{})
		c.env.Reevaluate()
	}
	if !status.Cold {
		return math.MaxInt64
	}
	return time.Until(status.ColdUntil)
}

// Status returns the current status. If the daemons cannot run, waiting is pointless and the director is not cold.
func (c *ConnSync) Status() SyncStatus {
	pool, boot, now := c.env.View().Pool, c.env.Clock.Boot(), time.Now()
	c.mu.Lock()
	status := SyncStatus{
		Enabled: pool.ConnectionSync.Enabled, Running: c.state.Running, Ports: c.state.Ports, AddressLost: c.state.AddressLost,
		Source: c.state.Source, Err: c.err, Transfer: bulksync.Status{Complete: true},
	}
	w := warmUp{startedAt: now, delay: pool.Election.Preemption.Delay, heardAt: c.heardAt}
	if c.state.Running {
		w.startedAt = now.Add(c.state.Since - boot)
	}
	e := c.exchange
	c.mu.Unlock()
	if e != nil && status.Running {
		status.Transfer, _ = e.status()
	}
	w.transfer = status.Transfer
	// Most calls come long after the timer's end, and need not wait for the store.
	w.spreads = now.Before(w.startedAt.Add(w.delay)) && c.host.spreadsAny()
	if until := w.coldUntil(); status.Enabled && status.Err == nil && now.Before(until) {
		status.Cold, status.ColdUntil = true, until
	}
	return status
}
