package announce

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// roleBatchSize is how many VIPs change their role per lock acquisition, so that requests for the
// first of many VIPs are answered before the last one has changed.
const roleBatchSize = 256

// Announcer announces VIPs on one interface. All methods are safe for concurrent use, may be
// called before Run, and, except for Run, never wait for the network.
type Announcer struct {
	cfg       Config
	network   ethernet.Network
	wake      wakeup.Signal
	started   atomic.Bool
	neighbors *neighborCache
	conflicts *conflictMonitor

	// mu is held from reading a frame until it has been handled, and from checking a VIP's role
	// until its frame has been sent. As a result, no frame is sent for a VIP after it was withdrawn,
	// and no request from before a stall is answered. Nothing blocks while mu is held.
	mu       sync.Mutex
	vips     *vipTable
	link     *fencedLink
	schedule *schedule
	// own are the node's addresses on the interface.
	own []netip.Prefix
	// socketsOutdated is set when different sockets or multicast groups may be needed.
	socketsOutdated bool
	stats           Stats
	// release is set while cfg.Urgent is held, and running while Run can release it.
	release func()
	running bool
}

// New returns an Announcer. It sends nothing until Advertise, LinkChanged and Run have been called.
func New(cfg Config) (*Announcer, error) {
	if cfg.Interface == "" || cfg.Fence == nil {
		return nil, errors.New("an announcer requires an interface and a fence")
	}
	if cfg.Refresh < 0 || cfg.Spacing < 0 {
		return nil, fmt.Errorf("announcing on %s: negative refresh or spacing", cfg.Interface)
	}
	cfg.Refresh = cmp.Or(cfg.Refresh, DefaultRefresh)
	cfg.Spacing = cmp.Or(cfg.Spacing, DefaultSpacing)
	if cfg.Report == nil {
		cfg.Report = func(error) {}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Announcer{
		cfg:       cfg,
		network:   cmp.Or[ethernet.Network](cfg.Network, packetsocket.Network{}),
		wake:      wakeup.NewSignal(),
		neighbors: newNeighborCache(),
		conflicts: newConflictMonitor(),
		vips:      newVIPTable(),
		link:      newFencedLink(cfg.Fence),
		schedule:  newSchedule(cfg.Refresh),
	}, nil
}

// Hold makes this director a standby for the VIPs: it joins their multicast groups, reports claims
// and records who requests them, but does not answer. No frame is sent for them after Hold returns.
func (a *Announcer) Hold(vips ...netip.Addr) { a.setRole(standby, vips) }

// Advertise makes this director answer for the VIPs. Those that were not advertised before are
// announced immediately, in the given order, and then repeatedly.
func (a *Announcer) Advertise(vips ...netip.Addr) { a.setRole(active, vips) }

// Drop removes the VIPs. No frame is sent for them after Drop returns.
func (a *Announcer) Drop(vips ...netip.Addr) { a.setRole(absent, vips) }

func (a *Announcer) setRole(to role, vips []netip.Addr) {
	for batch := range slices.Chunk(vips, roleBatchSize) {
		a.setRoleBatch(to, ethernet.NormalizeAll(batch))
	}
}

func (a *Announcer) setRoleBatch(to role, vips []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, vip := range vips {
		if to != active {
			a.schedule.stop(vip)
		} else if !a.vips.announces(vip) {
			a.schedule.start(vip, a.cfg.Now())
		}
		if a.vips.set(vip, to) {
			a.socketsOutdated = true
		}
	}
	a.setUrgent(a.schedule.nextIsFirst())
	if to == absent {
		a.neighbors.retain(a.vips.holds)
		a.conflicts.retain(a.vips.holds)
	}
	a.wake.Notify()
}

// SetGateways sets the routers that get a directed copy of every announcement of their address
// family, even if they never requested the VIP.
func (a *Announcer) SetGateways(gateways []netip.Addr) { a.neighbors.setGateways(gateways) }

// SetNodes sets the nodes that get a directed copy of each initial burst. A switch that
// suppresses ARP hides their requests, and floods no announcement to them.
func (a *Announcer) SetNodes(nodes []netip.Addr) { a.neighbors.setNodes(nodes) }

// SetDirectors sets the peers that get a unicast copy of every announcement, which disarms their kernels.
// Switches that suppress ARP do not flood it. The Announcer retains the slice.
func (a *Announcer) SetDirectors(macs []ethernet.MAC) { a.neighbors.setDirectors(macs) }

// MarkRouters sets the router flag in all further IPv6 advertisements of the addresses. The mark
// outlasts Drop, because PointTo needs it too: a single advertisement without the flag makes hosts
// discard a default router (RFC 4861, 7.2.5).
func (a *Announcer) MarkRouters(addrs []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, addr := range addrs {
		a.vips.flags[addr] = ethernet.Router
	}
}

// SetOwn sets the node's own addresses on the interface. Conflict probes are sent from one of them,
// never from a VIP.
func (a *Announcer) SetOwn(own []netip.Prefix) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.own = slices.Clone(own)
}

// LinkChanged sets the state of the interface. All advertised VIPs are announced again when the
// carrier returns or the index, MAC address or active bond port changes. An error wraps ErrBondMode;
// the Announcer then sends nothing until the mode is supported.
func (a *Announcer) LinkChanged(link LinkState) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if link.Index != a.link.state.Index {
		a.socketsOutdated = true
	}
	reannounce, err := a.link.update(link)
	if reannounce {
		a.restartSchedules(a.vips.advertised())
	}
	a.wake.Notify()
	if err != nil {
		return fmt.Errorf("announcing on %s: %w", a.cfg.Interface, err)
	}
	return nil
}

// Repeat restarts the announcements of those VIPs that are advertised. Use it for changes that
// LinkChanged cannot detect, such as a moved bridge port or an announcement by another host.
func (a *Announcer) Repeat(vips ...netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.restartSchedules(ethernet.NormalizeAll(vips))
}

// RepeatAll is Repeat for all advertised VIPs.
func (a *Announcer) RepeatAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.restartSchedules(a.vips.advertised())
}

// restartSchedules sorts vips and restarts the schedules of the advertised ones. The caller holds mu.
func (a *Announcer) restartSchedules(vips []netip.Addr) {
	slices.SortFunc(vips, netip.Addr.Compare)
	now := a.cfg.Now()
	for _, vip := range vips {
		if a.vips.announces(vip) {
			a.schedule.start(vip, now)
		}
	}
	a.wake.Notify()
}

// Defend announces an advertised VIP once, outside its schedule and at most once per DefendInterval.
// The error is ErrSilent, ErrStale, ErrRateLimited or a socket error.
func (a *Announcer) Defend(vip netip.Addr) error {
	vip, _ = ethernet.Normalize(vip)
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !a.vips.announces(vip) || !a.link.canSend(vip):
		return ErrSilent
	case !a.link.checkFence(a.handleStaleFrame):
		return ErrStale
	case !a.conflicts.allowDefense(vip, a.cfg.Now()):
		return ErrRateLimited
	default:
		return a.sendGratuitous(vip)
	}
}

// Claims returns the claims of held VIPs by other hosts. The channel is never closed. It buffers a
// few hundred claims; further ones are dropped and counted.
func (a *Announcer) Claims() <-chan Claim { return a.conflicts.claims }

// Stats returns a snapshot of the counters.
func (a *Announcer) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	stats := a.stats
	stats.SendErrors = a.link.sendErrors
	stats.Claims, stats.ClaimsLimited, stats.ClaimsDropped = a.conflicts.counts()
	return stats
}
