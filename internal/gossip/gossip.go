// Package gossip exchanges state between the directors of a pool and detects their failures, faster
// than the API server can and independently of it. See docs/dev/design-election.md.
//
// Membership comes from memberlist (SWIM). Each director sends its own [State] and health reports
// directly to every member: at once when they change, and periodically so that silence is noticed.
//
// Start with [Gossip]; step.go has its part of the [liveness.Loop].
// memberTable holds what was received, healthSender
// schedules health reports, and state.go and healthwire.go define the wire format.
package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// DefaultPort is the default TCP and UDP port.
	DefaultPort = 7956
	// DefaultProbeInterval is the default time between two memberlist probes.
	DefaultProbeInterval = 100 * time.Millisecond
	minProbeInterval     = 50 * time.Millisecond
	maxProbeInterval     = time.Second
	// A director sends its state every State.Heartbeat or activeInterval while it claims a group, and otherwise every
	// idleInterval.
	activeInterval = liveness.Tick
	idleInterval   = 500 * time.Millisecond
	// repeats is how many times a change is retransmitted.
	repeats = 2
	// Missing directors are contacted every rejoinInterval, because memberlist forgets dead
	// members, and at most every minRejoinInterval.
	rejoinInterval    = 5 * time.Second
	minRejoinInterval = 500 * time.Millisecond
	leaveTimeout      = 300 * time.Millisecond
	// keyGrace is how long all directors have to see new keys.
	keyGrace = 30 * time.Second
)

// Event is a label of the gossip message counter.
type Event string

// Sent counts a message to one member, Received an incoming one, Refused an invalid one, and Fault
// other errors, such as a packet with an unknown key.
const (
	Sent     Event = "Sent"
	Received Event = "Received"
	Refused  Event = "Refused"
	Fault    Event = "Fault"
)

// Config configures a Gossip.
type Config struct {
	// Node is this director's node, and Instance identifies its process. Packets of another Pool
	// are dropped.
	Node, Instance, Pool string
	// Bind is the node's global address on the announcement interface, without a zone. All members
	// use the same Port.
	Bind netip.Addr
	Port uint16
	// ProbeInterval defaults to DefaultProbeInterval. A member is dead after about four intervals,
	// and at least 0.3 s. An active member is silent after 1.75 intervals, and at least 175 ms.
	ProbeInterval time.Duration
	// Keys are AES-256 keys. The first encrypts, and all decrypt.
	Keys [][]byte
	// Wake is that of the liveness.Loop.
	Wake wakeup.Signal
	// Changed, if set, is called by Observe when the View has changed in more than its times. It must not block.
	Changed func()
	// Count, if set, counts events.
	Count func(Event)
	Log   *slog.Logger
	// Now is the clock for all times in a View. It defaults to time.Now.
	Now func() time.Time
	// Listen binds the TCP and UDP port, and Dial opens the connections of ProcessExists. They default
	// to the sockets of this process.
	Listen func(netip.AddrPort) (memberlist.NodeAwareTransport, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)

	// Tests set keyGrace to shorten key rotation.
	keyGrace time.Duration
}

// Peer is another director of the pool.
type Peer struct {
	Node string
	// Addr is its address on the announcement interface, in the family of Config.Bind.
	Addr netip.Addr
}

// Gossip is one director's member of the pool's gossip. It is safe for concurrent use.
type Gossip struct {
	cfg     Config
	started int64
	// rejoin wakes the loop that contacts missing directors.
	rejoin   wakeup.Signal
	probes   *probeGate
	view     atomic.Pointer[View]
	warnings throttledLog

	mu      sync.Mutex
	members *memberTable
	keys    keyRotation
	peers   []Peer
	state   *State
	health  healthSender
	// number is the sequence number of the last message.
	number  uint64
	sending sendSchedule
	// list and keyring are nil outside Run.
	list    *memberlist.Memberlist
	keyring *memberlist.Keyring
	// changed means that the next Observe must call Config.Changed.
	changed bool
}

// New validates the configuration and returns a Gossip that does nothing until Run.
func New(cfg Config) (*Gossip, error) {
	if err := checkKeys(cfg.Keys); err != nil {
		return nil, fmt.Errorf("preparing gossip: %w", err)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Listen == nil {
		cfg.Listen = listen
	}
	if cfg.Dial == nil {
		cfg.Dial = (&net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(cfg.Bind, 0))}).DialContext
	}
	if cfg.Changed == nil {
		cfg.Changed = func() {}
	}
	if cfg.Count == nil {
		cfg.Count = func(Event) {}
	}
	if cfg.ProbeInterval == 0 {
		cfg.ProbeInterval = DefaultProbeInterval
	}
	if cfg.ProbeInterval < minProbeInterval || cfg.ProbeInterval > maxProbeInterval {
		return nil, fmt.Errorf("preparing gossip: probe interval %s is not between %s and %s", cfg.ProbeInterval, minProbeInterval, maxProbeInterval)
	}
	if cfg.keyGrace == 0 {
		cfg.keyGrace = keyGrace
	}
	return &Gossip{
		cfg: cfg, started: time.Now().UnixNano(),
		rejoin: wakeup.NewSignal(), probes: newProbeGate(),
		warnings: throttledLog{log: cfg.Log, interval: time.Minute},
		members:  newMemberTable(cfg.Node, cfg.ProbeInterval*7/4), keys: newKeyRotation(cfg.Keys),
	}, nil
}

// PublishState sets this director's state, with Node and Instance from the Config. A change is sent
// at once. It does not block.
func (g *Gossip) PublishState(state State) {
	state.Node, state.Instance = g.cfg.Node, g.cfg.Instance
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == nil || !g.state.equal(state) {
		g.state = &state
		g.resendState()
	}
}

// SetPeers sets the other directors of the pool. Those that are not members are contacted when the
// list changes, and every 5 s. Former members that are not listed are forgotten.
func (g *Gossip) SetPeers(peers []Peer) {
	nodes := map[string]bool{}
	for _, peer := range peers {
		nodes[peer.Node] = true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(g.peers, peers) {
		g.rejoin.Notify()
	}
	g.peers = peers
	g.markChanged(g.members.retain(nodes))
}

// SetKeys rotates the keys. All decrypt at once, the first encrypts after 30 s, and unlisted keys
// are dropped after 60 s. No message is lost if all directors get the keys within 30 s.
func (g *Gossip) SetKeys(list [][]byte) error {
	if err := checkKeys(list); err != nil {
		return fmt.Errorf("rotating the gossip keys: %w", err)
	}
	g.mu.Lock()
	g.keys.set(list, g.cfg.Now(), g.cfg.keyGrace)
	g.mu.Unlock()
	g.cfg.Wake.Notify()
	return nil
}

// View returns the other members as of the last call of Observe.
func (g *Gossip) View() View {
	if view := g.view.Load(); view != nil {
		return *view
	}
	return View{}
}

// Run gossips until ctx ends. Leaving then takes up to 0.3 s, plus 1 s for a join in progress. An
// error means that it could not start, for example because the address is in use, and that it may
// be called again.
func (g *Gossip) Run(ctx context.Context) error {
	list, keyring, err := g.open()
	if err != nil {
		return fmt.Errorf("gossiping on %s: %w", netip.AddrPortFrom(g.cfg.Bind, g.cfg.Port), err)
	}
	var running sync.WaitGroup
	running.Go(func() { wakeup.Run(ctx, g.rejoin, minRejoinInterval, rejoinInterval, func() { g.join(list) }) })
	wakeup.AlignTicks()
	g.mu.Lock()
	g.list = list
	g.keyring = keyring
	g.mu.Unlock()
	<-ctx.Done()
	g.leave(list)
	running.Wait()
	return nil
}

// leave sends the final message, twice in case of loss, and shuts memberlist down.
func (g *Gossip) leave(list *memberlist.Memberlist) {
	g.mu.Lock()
	var last []byte
	if g.state != nil {
		// memberlist reports a member that leaves like one that dies, so the last message tells the peers which it is.
		last = g.stateMessage(true)
	}
	targets := g.members.targets()
	g.list = nil
	g.mu.Unlock()
	g.probes.open()
	if last != nil {
		g.send(list, targets, last)
	}
	if err := list.Leave(leaveTimeout); err != nil {
		g.cfg.Log.Debug("Failed to leave gossip", "error", err)
	}
	if last != nil {
		g.send(list, targets, last)
	}
	if err := list.Shutdown(); err != nil {
		g.cfg.Log.Debug("Failed to shut gossip down", "error", err)
	}
}

func (g *Gossip) join(list *memberlist.Memberlist) {
	var joining sync.WaitGroup
	for node, addr := range g.missing() {
		joining.Go(func() {
			if _, err := list.Join([]string{node + "/" + addr.String()}); err != nil {
				g.cfg.Log.Debug("Failed to contact a director", "node", node, "address", addr, "error", err)
			}
		})
	}
	joining.Wait()
}

// missing returns the addresses of the peers that are not members. memberlist already syncs with
// members every 10 s, and joining them too would take a quarter of a standby's CPU time.
func (g *Gossip) missing() map[string]netip.AddrPort {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[string]netip.AddrPort{}
	for _, peer := range g.peers {
		addr := netip.AddrPortFrom(peer.Addr, g.cfg.Port)
		if peer.Addr.IsValid() && peer.Addr != g.cfg.Bind && peer.Addr.Is4() == g.cfg.Bind.Is4() && !g.members.has(peer.Node, addr) {
			all[peer.Node] = addr
		}
	}
	return all
}
