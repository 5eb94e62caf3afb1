package gossip

import (
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// minSuspicion is the minimum time that a suspected member has to refute its death.
	minSuspicion = 300 * time.Millisecond
	// streamTimeout bounds a TCP exchange.
	streamTimeout = time.Second
	// packetSize fits an Ethernet frame and leaves room for tunnel headers.
	packetSize = 1400
)

// open binds the address and starts memberlist.
func (g *Gossip) open() (*memberlist.Memberlist, *memberlist.Keyring, error) {
	g.mu.Lock()
	keys := g.keys.at(g.cfg.Now(), g.cfg.keyGrace)
	g.mu.Unlock()
	keyring, err := memberlist.NewKeyring(keys, keys[0])
	if err != nil {
		return nil, nil, fmt.Errorf("preparing the keys: %w", err)
	}
	logger := log.New(g.memberlistLog(), "", 0)
	transport, err := g.cfg.Listen(netip.AddrPortFrom(g.cfg.Bind, g.cfg.Port))
	if err != nil {
		return nil, nil, fmt.Errorf("binding: %w", err)
	}
	config := memberlistConfig(g.cfg)
	config.Keyring = keyring
	config.Logger = logger
	config.Transport = transport
	listener := delegate{g}
	config.Delegate = listener
	config.Events = listener
	config.Ping = g.probes
	config.Conflict = listener
	list, err := memberlist.Create(config)
	if err != nil {
		_ = transport.Shutdown()
		return nil, nil, fmt.Errorf("starting: %w", err)
	}
	return list, keyring, nil
}

// memberlistConfig tunes memberlist. A dead member is probed within one interval, suspected at the
// end of that interval, and declared dead when the suspicion times out.
func memberlistConfig(cfg Config) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label = cfg.Node, cfg.Pool
	c.BindAddr, c.BindPort = cfg.Bind.String(), int(cfg.Port)
	c.AdvertiseAddr, c.AdvertisePort = c.BindAddr, c.BindPort
	c.ProbeInterval, c.ProbeTimeout = cfg.ProbeInterval, cfg.ProbeInterval*8/10
	c.SuspicionMult = max(2, int((minSuspicion+c.ProbeInterval-1)/c.ProbeInterval))
	// With more than two members, an unconfirmed suspicion lasts twice as long.
	c.SuspicionMaxTimeoutMult = 2
	// View.ResumedAt detects local stalls more precisely than memberlist's awareness score.
	c.AwarenessMaxMultiplier = 1
	// This timer wakes an idle process. It can be slow, because probes carry the same broadcasts.
	c.GossipInterval, c.GossipNodes = 2*c.ProbeInterval, 3
	c.GossipToTheDeadTime = 30 * time.Second
	// A node that died may come back with another address.
	c.DeadNodeReclaimTime = time.Second
	// State messages use UDP, so a member that is reachable only by TCP must count as failed.
	c.DisableTcpPings = true
	c.TCPTimeout, c.PushPullInterval = streamTimeout, 10*time.Second
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	// A state has about 100 bytes, too few to gain from compression.
	c.EnableCompression = false
	c.UDPBufferSize = packetSize
	return c
}

// delegate receives memberlist's callbacks. They run under memberlist's locks, so they must not
// call memberlist.
type delegate struct{ g *Gossip }

// NodeMeta implements memberlist.Delegate.
func (delegate) NodeMeta(int) []byte { return nil }

// GetBroadcasts implements memberlist.Delegate. Nothing is broadcast, because a message must show
// that its author is reachable.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(buf []byte) {
	d.g.cfg.Count(Received)
	d.g.receive(buf, true)
}

// LocalState implements memberlist.Delegate.
func (d delegate) LocalState(bool) []byte {
	g := d.g
	g.mu.Lock()
	defer g.mu.Unlock()
	messages := g.members.relays()
	if g.state != nil && g.list != nil {
		if direct := g.stateMessage(false); direct != nil {
			messages = append(messages, direct)
		}
	}
	return bundle(messages)
}

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState(buf []byte, _ bool) {
	for _, message := range unbundle(buf) {
		d.g.receive(message, false)
	}
}

// receive handles a message. direct means that it came by UDP from its author, and not in a state
// sync over TCP.
func (g *Gossip) receive(buf []byte, direct bool) {
	messageKind, err := kindOf(buf)
	switch {
	case err != nil:
		g.reject(err)
	case messageKind == kindState:
		g.receiveState(buf, direct)
	case messageKind == kindHealth && direct:
		g.receiveHealth(buf)
	}
}

func (g *Gossip) reject(err error) {
	g.cfg.Count(Refused)
	g.warnings.warn("Received an invalid gossip message", "error", err)
}

func (g *Gossip) receiveHealth(buf []byte) {
	m, err := decodeHealth(buf)
	if err != nil {
		g.reject(err)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.markChanged(g.members.applyHealth(m, g.cfg.Now()))
}

func (g *Gossip) receiveState(buf []byte, direct bool) {
	m, err := decodeState(buf)
	if err != nil {
		g.reject(err)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	result := g.members.applyState(m, buf, direct, g.cfg.Now())
	g.markChanged(result.changed)
	if result.needsJoin {
		g.rejoin.Notify()
	}
	if len(m.Claims) > 0 && !g.claims() {
		g.cfg.Wake.Notify() // See liveness.Schedule.Following.
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(node *memberlist.Node) {
	addr, _ := netip.AddrFromSlice(node.Addr)
	addr = addr.Unmap()
	d.g.updateMember(node.Name, func(b *memberTable, _ time.Time) { b.markJoined(node.Name, netip.AddrPortFrom(addr, node.Port)) })
	if node.Name != d.g.cfg.Node {
		d.g.cfg.Log.Debug("A director joined gossip", "node", node.Name, "address", addr)
		// Send it the state and the health reports at once.
		d.g.mu.Lock()
		d.g.resendState()
		d.g.health.restartRound()
		d.g.mu.Unlock()
		d.g.probes.open()
	}
}

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(node *memberlist.Node) {
	d.g.updateMember(node.Name, func(b *memberTable, now time.Time) { b.markDown(node.Name, now) })
	if node.Name != d.g.cfg.Node {
		d.g.cfg.Log.Debug("A director failed or left gossip", "node", node.Name)
	}
}

// NotifyUpdate implements memberlist.EventDelegate.
func (delegate) NotifyUpdate(*memberlist.Node) {}

// NotifyConflict implements memberlist.ConflictDelegate. The existing member stays until it dies.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.cfg.Count(Fault)
	d.g.warnings.warn("Two directors use the same node name", "node", existing.Name,
		"address", existing.Addr.String(), "other", other.Addr.String())
}

// updateMember changes the table entry of another node.
func (g *Gossip) updateMember(node string, change func(*memberTable, time.Time)) {
	if node == g.cfg.Node {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	change(g.members, g.cfg.Now())
	g.markChanged(true)
}

// memberlistLog forwards memberlist's log at debug level. It also counts errors and warns of them.
func (g *Gossip) memberlistLog() io.Writer {
	return lineWriter(func(line string) {
		level, text, _ := strings.Cut(line, " ")
		text = strings.TrimPrefix(text, "memberlist: ")
		g.cfg.Log.Debug("Message from memberlist", "severity", level, "text", text)
		// A connection without a label has sent nothing, like an abandoned probe.
		if level == "[ERR]" && !strings.HasPrefix(text, `discarding stream with unacceptable label ""`) {
			g.cfg.Count(Fault)
			g.warnings.warn("Gossip error: a peer is unreachable, belongs to another pool or uses another key", "last", text)
		}
	})
}

// lineWriter adapts a function to the output of a log.Logger.
type lineWriter func(string)

// Write implements io.Writer. A log.Logger calls it once per line.
func (l lineWriter) Write(line []byte) (int, error) {
	l(strings.TrimSpace(string(line)))
	return len(line), nil
}

// throttledLog logs at most one warning per interval, because any host can trigger warnings.
type throttledLog struct {
	log      *slog.Logger
	interval time.Duration

	mu    sync.Mutex
	last  time.Time
	count int
}

func (r *throttledLog) warn(text string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count++
	if now := time.Now(); r.last.IsZero() || now.Sub(r.last) >= r.interval {
		r.log.Warn(text, append(args, "times", r.count)...)
		r.last, r.count = now, 0
	}
}
