// Package gossip exchanges state between the directors of a pool and detects their failures, faster
// than the API server can and independently of it. See docs/concepts/gossip.md.
//
// Membership comes from memberlist (SWIM). Each director sends its own [State] and health reports
// directly to every member: at once when they change, and periodically so that silence is noticed.
//
// Start with [Gossip], which does all I/O. memberTable holds what was received, healthSender
// schedules health reports, and state.go and healthwire.go define the wire format.
package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// DefaultPort is the default TCP and UDP port.
	DefaultPort = 7956
	// DefaultProbeInterval is the default time between two memberlist probes.
	DefaultProbeInterval = 100 * time.Millisecond
	minProbeInterval     = 50 * time.Millisecond
	maxProbeInterval     = time.Second
	// A director sends its state every activeInterval while it claims a group, and otherwise every
	// idleInterval.
	activeInterval = 50 * time.Millisecond
	idleInterval   = 500 * time.Millisecond
	// repeats is how many times a change is retransmitted.
	repeats = 2
	// stallThreshold is how late a tick must be for this process to count as stalled.
	stallThreshold = 150 * time.Millisecond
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
	// Changed, if set, is called when the View changes in more than its times. It must not block.
	Changed func()
	// Count, if set, counts events.
	Count func(Event)
	Log   *slog.Logger
	// Now is the clock for all times in a View. It defaults to time.Now.
	Now func() time.Time

	// Tests set keyGrace to shorten key rotation, and wrap to intercept the transport.
	keyGrace time.Duration
	wrap     func(memberlist.NodeAwareTransport) memberlist.NodeAwareTransport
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
	// sendNow wakes the sender, rejoin the loop that contacts missing directors, and late the probes.
	sendNow, rejoin, late wakeup.Signal
	warnings              throttledLog

	mu      sync.Mutex
	members *memberTable
	keys    keyRotation
	peers   []Peer
	state   *State
	health  healthSender
	// number is the sequence number of the last message. pendingSends is how many more times the
	// state is sent ahead of schedule, and sentAt when it was last sent.
	number       uint64
	pendingSends int
	sentAt       time.Time
	// tickAt is the time of the last tick, or zero outside Run. See View.ResumedAt for resumedAt.
	tickAt, resumedAt time.Time
	// checked is the view of the last call of checkLiveness.
	checked View
}

// New validates the configuration and returns a Gossip that does nothing until Run.
func New(cfg Config) (*Gossip, error) {
	if err := checkKeys(cfg.Keys); err != nil {
		return nil, fmt.Errorf("preparing gossip: %w", err)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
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
		sendNow: wakeup.NewSignal(), rejoin: wakeup.NewSignal(), late: wakeup.NewSignal(),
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
		g.state, g.pendingSends = &state, repeats+1
		g.sendNow.Notify()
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
	changed := !slices.Equal(g.peers, peers)
	g.peers = peers
	forgot := g.members.retain(nodes)
	g.mu.Unlock()
	if changed {
		g.rejoin.Notify()
	}
	if forgot {
		g.cfg.Changed()
	}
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
	g.sendNow.Notify()
	return nil
}

// View returns the current state of the other members.
func (g *Gossip) View() View {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	return View{Now: now, Members: g.members.list(now, g.resumedAt), ResumedAt: g.resumedAt}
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
	g.sendLoop(ctx, list, keyring)
	g.leave(list)
	running.Wait()
	return nil
}

// sendLoop sends messages and watches for silent members until ctx ends.
func (g *Gossip) sendLoop(ctx context.Context, list *memberlist.Memberlist, keyring *memberlist.Keyring) {
	wakeup.AlignTicks()
	ticker := time.NewTicker(activeInterval)
	defer ticker.Stop()
	g.tick(list, keyring)
	for {
		var silence <-chan time.Time
		if left := g.checkLiveness(); left < activeInterval {
			silence = time.After(left)
		}
		select {
		case <-ctx.Done():
			return
		case <-g.sendNow:
		case <-ticker.C:
		case <-silence:
			continue
		}
		g.tick(list, keyring)
	}
}

// tick advances the key rotation and sends the messages that are due.
func (g *Gossip) tick(list *memberlist.Memberlist, keyring *memberlist.Keyring) {
	g.mu.Lock()
	now := g.now()
	g.tickAt = now
	keys := g.keys.at(now, g.cfg.keyGrace)
	var messages [][]byte
	if message := g.dueState(now); message != nil {
		messages = append(messages, message)
	}
	messages = append(messages, g.dueHealth(now)...)
	targets := g.members.targets()
	g.mu.Unlock()
	if !hasKeys(keyring, keys) {
		if err := installKeys(keyring, keys); err != nil {
			g.warnings.warn("Failed to rotate the gossip keys", "error", err)
		}
	}
	for _, message := range messages {
		g.send(list, targets, message)
	}
}

// checkLiveness calls Changed if a member's liveness has changed. It returns when to check again.
func (g *Gossip) checkLiveness() time.Duration {
	g.mu.Lock()
	now := g.now()
	view := View{Members: g.members.list(now, g.resumedAt), ResumedAt: g.resumedAt}
	changed := !view.ResumedAt.Equal(g.checked.ResumedAt) || !slices.EqualFunc(view.Members, g.checked.Members, func(a, b Member) bool {
		return a.Node == b.Node && a.Alive == b.Alive && a.Dead == b.Dead && a.Left == b.Left && a.Silent == b.Silent && a.Overdue == b.Overdue
	})
	g.checked = view
	if g.members.anyLate(now) {
		g.late.Notify()
	}
	next := activeInterval
	if at := g.members.nextSilence(now, g.resumedAt); !at.IsZero() {
		next = min(next, at.Sub(now))
	}
	g.mu.Unlock()
	if changed {
		g.cfg.Changed()
	}
	return next
}

// now returns the time, and records whether this process has stalled. g.mu must be held.
func (g *Gossip) now() time.Time {
	now := g.cfg.Now()
	if !g.tickAt.IsZero() && now.Sub(g.tickAt) > activeInterval+stallThreshold {
		g.resumedAt = now
	}
	return now
}

// dueState returns the state message if one is due, or nil. g.mu must be held.
func (g *Gossip) dueState(now time.Time) []byte {
	if g.state == nil {
		return nil
	}
	// A tick may be slightly early by this clock.
	if g.pendingSends == 0 && now.Sub(g.sentAt) < g.interval()-activeInterval/2 {
		return nil
	}
	g.pendingSends = max(g.pendingSends-1, 0)
	g.sentAt = now
	return g.stateMessage(false)
}

func (g *Gossip) interval() time.Duration {
	if len(g.state.Claims) > 0 {
		return activeInterval
	}
	return idleInterval
}

// stateMessage encodes the state with the next sequence number. g.mu must be held.
func (g *Gossip) stateMessage(leaving bool) []byte {
	g.number++
	buf, err := encodeState(stateMessage{State: *g.state, Started: g.started, Number: g.number, Interval: g.interval(), Leaving: leaving})
	if err != nil {
		g.warnings.warn("Failed to encode this director's gossip state", "error", err)
		return nil
	}
	return buf
}

func (g *Gossip) send(list *memberlist.Memberlist, targets map[string]netip.AddrPort, message []byte) {
	for node, addr := range targets {
		if err := list.SendToAddress(memberlist.Address{Addr: addr.String(), Name: node}, message); err != nil {
			g.cfg.Count(Fault)
			g.cfg.Log.Debug("Failed to send gossip", "to", node, "address", addr, "error", err)
			continue
		}
		g.cfg.Count(Sent)
	}
}

// leave sends the final message, twice in case of loss, and shuts memberlist down.
func (g *Gossip) leave(list *memberlist.Memberlist) {
	g.mu.Lock()
	var last []byte
	if g.state != nil {
		last = g.stateMessage(true)
	}
	targets := g.members.targets()
	g.tickAt = time.Time{}
	g.mu.Unlock()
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
