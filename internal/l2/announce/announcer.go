package announce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// neighbourLimit is how many neighbours that asked for a VIP are remembered.
const neighbourLimit = 1024

// Announcer announces VIPs on one interface. All methods are safe for
// concurrent use and none but Run waits for the network. What is set holds
// whether or not Run is running yet.
type Announcer struct {
	cfg     Config
	network ethernet.Network
	claims  chan Claim
	// changed wakes Run; it holds one wake-up.
	changed chan struct{}
	ran     atomic.Bool

	// mu is held while a frame is taken from a socket and dealt with, and from
	// the last look at roles and fence until a frame has been sent. So nobody
	// has a frame in hand that is older than what they see, and what has been
	// withdrawn is not sent any more. Nothing waits under it.
	mu    sync.Mutex
	roles roles
	// count is how many VIPs there are of each family.
	count    map[ethernet.Family]int
	gateways []netip.Addr
	link     LinkState
	refused  bool // The link's bond mode is.
	// layout counts the changes after which other sockets or groups may be
	// needed; failures are what made sockets be closed.
	layout   uint64
	failures []error
	ports    map[ethernet.Family]ethernet.Port
	// gaps is the fence's count up to which the sockets have been emptied.
	gaps      uint64
	timetable *timetable
	askers    *recent[asker, ethernet.MAC]
	watch     *watch
	stats     Stats

	// own are the node's addresses on the interface.
	own []netip.Prefix
}

// New returns an Announcer that is silent until it has been told its VIPs,
// those of them to announce, and the link, and Run runs.
func New(cfg Config) (*Announcer, error) {
	if cfg.Interface == "" || cfg.Fence == nil {
		return nil, errors.New("an announcer needs an interface and a fence")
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
		network:   ethernet.Sockets{},
		claims:    make(chan Claim, claimBacklog),
		changed:   make(chan struct{}, 1),
		roles:     roles{held: map[netip.Addr]struct{}{}, announced: map[netip.Addr]struct{}{}},
		count:     map[ethernet.Family]int{},
		ports:     map[ethernet.Family]ethernet.Port{},
		timetable: newTimetable(cfg.Refresh),
		askers:    newRecent[asker, ethernet.MAC](neighbourLimit),
		watch:     newWatch(),
	}, nil
}

// Run opens the sockets and serves them until ctx ends. When it returns they
// are closed, and with them the multicast groups left. It opens them in the
// Network namespace of its caller's thread. It can run once; the error is nil
// unless it has run before.
func (a *Announcer) Run(ctx context.Context) error {
	if a.ran.Swap(true) {
		return fmt.Errorf("announcing on %s: has run before", a.cfg.Interface)
	}
	s := newSession(a)
	defer s.close()
	s.run(ctx)
	return nil
}

// begin starts the schedules of VIPs, in the order of their addresses.
func (a *Announcer) begin(vips []netip.Addr) {
	slices.SortFunc(vips, netip.Addr.Compare)
	now := a.cfg.Now()
	for _, vip := range vips {
		a.timetable.start(vip, now)
	}
}

// beginAll starts the schedules of all announced VIPs for which the condition
// holds.
func (a *Announcer) beginAll(condition func(netip.Addr) bool) {
	var vips []netip.Addr
	for vip := range a.roles.announced {
		if condition(vip) {
			vips = append(vips, vip)
		}
	}
	a.begin(vips)
	a.wake()
}

// SetGateways says who is told about each announcement in person, whether it
// asked or not: the gateways of the segment, by their addresses on it. A
// gateway is told of the VIPs of its own family.
func (a *Announcer) SetGateways(gateways []netip.Addr) {
	normalized := make([]netip.Addr, 0, len(gateways))
	for _, g := range gateways {
		if g, ok := ethernet.Normalize(g); ok {
			normalized = append(normalized, g)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gateways = normalized
}

// LinkChanged tells the state of the interface, again whenever it changes. All
// active VIPs are announced anew when carrier came back, the MAC or a bond's active
// Port changed, or the interface is another. An error wraps ErrBondMode; the announcer then is
// silent until it is told of a better state.
func (a *Announcer) LinkChanged(link LinkState) error {
	err := CheckBondMode(link.BondMode)
	a.mu.Lock()
	defer a.mu.Unlock()
	before, ready := a.link, a.ready()
	a.link, a.refused = link, err != nil
	if link.Index != before.Index {
		a.layout++
	}
	if a.ready() && (!ready || link.MAC != before.MAC || link.Index != before.Index || link.ActivePort != before.ActivePort) {
		a.beginAll(func(netip.Addr) bool { return true })
	}
	a.wake()
	if err != nil {
		return fmt.Errorf("announcing on %s: %w", a.cfg.Interface, err)
	}
	return nil
}

// ready says whether the link can carry announcements.
func (a *Announcer) ready() bool { return a.canSpeak() && a.link.Up }

// canSpeak says whether there is an interface that is fit to send from.
func (a *Announcer) canSpeak() bool {
	return a.link.Index != 0 && a.link.MAC.IsStation() && !a.refused
}

// Repeat starts the schedule of those among vips again that are announced. It is for
// what LinkChanged does not see: a bridge port that moved, a neighbour that learned from
// another host where a VIP is.
func (a *Announcer) Repeat(vips ...netip.Addr) {
	named := setOf(vips)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.beginAll(func(vip netip.Addr) bool {
		_, ok := named[vip]
		return ok
	})
}

// Defend announces an active VIP once, outside its schedule, at most once in
// DefendInterval. It returns nil, ErrRateLimited, ErrSilent if the VIP is not
// active or the interface not ready, ErrStale, or the kernel's error.
func (a *Announcer) Defend(vip netip.Addr) error {
	vip, _ = ethernet.Normalize(vip)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.roles.announces(vip) {
		return ErrSilent
	}
	if err := a.maySpeak(vip); err != nil {
		return err
	}
	if !a.watch.defends(vip, a.cfg.Now()) {
		return ErrRateLimited
	}
	return a.sayGratuitous(vip)
}

// PointTo tells everybody once that a VIP which is not announced here is at another
// station: neighbours that learned it from this director would go on sending here for a
// minute and more. It returns nil, ErrSilent if the VIP is announced here or the
// interface not ready, ErrStale, or the kernel's error.
func (a *Announcer) PointTo(vip netip.Addr, station ethernet.MAC) error {
	vip, ok := ethernet.Normalize(vip)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !ok || a.roles.announces(vip) || !a.ready() {
		return ErrSilent
	}
	if err := a.maySpeak(vip); err != nil {
		return err
	}
	for _, frame := range ethernet.GratuitousFor(a.link.MAC, station, vip) {
		if err := a.send(vip, frame); err != nil {
			return err
		}
	}
	return nil
}

// Claims returns the channel of claims. It holds a few hundred; those that
// nobody reads in time are dropped and counted. It is never closed.
func (a *Announcer) Claims() <-chan Claim { return a.claims }

// Stats returns the counts so far.
func (a *Announcer) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stats
}

// wake makes Run look again at what there is to do.
func (a *Announcer) wake() {
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// setOf returns the addresses, normalized. Those that no VIP can have are left
// out: nobody can be asked for them.
func setOf(addrs []netip.Addr) map[netip.Addr]struct{} {
	set := make(map[netip.Addr]struct{}, len(addrs))
	for _, addr := range addrs {
		if addr, ok := ethernet.Normalize(addr); ok {
			set[addr] = struct{}{}
		}
	}
	return set
}
