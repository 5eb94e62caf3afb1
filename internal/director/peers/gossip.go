package peers

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// gossipRetryInterval is short because a start typically fails while the interface is still
// getting its address.
const gossipRetryInterval = time.Second

// Transport is one instance of the gossip protocol, such as a *gossip.Gossip. Run returns when ctx
// ends, or with an error if it cannot start. The other methods may be called at any time, and only
// ProcessExists blocks.
type Transport interface {
	liveness.Gossip
	Run(context.Context) error
	PublishState(gossip.State)
	PublishHealth([]gossip.HealthReport)
	HealthReports(node string) map[gossip.Service]gossip.ReceivedReport
	SetPeers([]gossip.Peer)
	SetKeys([][]byte) error
	View() gossip.View
	ProcessExists(ctx context.Context, node string) bool
}

// GossipSettings are a pool's gossip settings. Zero fields select the defaults of package gossip.
// The JSON keys are part of the checkpoint format.
type GossipSettings struct {
	Port          uint16        `json:"port,omitempty"`
	ProbeInterval time.Duration `json:"probeInterval,omitempty"`
	Heartbeat     time.Duration `json:"heartbeat,omitempty"`
}

// Gossip keeps a Transport running, and replaces it when its address or settings change. A new
// Transport inherits everything that was published.
type Gossip struct {
	newTransport func(gossip.Config) (Transport, error)
	log          *slog.Logger
	restart      wakeup.Signal

	mu      sync.Mutex
	cfg     gossip.Config
	state   gossip.State
	reports []gossip.HealthReport
	// peers is nil while the list is unknown.
	peers []gossip.Peer
	// running is nil while no Transport is running.
	running Transport
}

// NewGossip returns a Gossip that waits for Configure. A nil newTransport disables gossip.
func NewGossip(base gossip.Config, newTransport func(gossip.Config) (Transport, error)) *Gossip {
	return &Gossip{newTransport: newTransport, log: base.Log, restart: wakeup.NewSignal(), cfg: base}
}

// Run runs gossip until ctx ends.
func (g *Gossip) Run(ctx context.Context) {
	if g.newTransport != nil {
		wakeup.Restart(ctx, g.restart, g.runWithRetries)
	}
}

func (g *Gossip) runWithRetries(ctx context.Context) {
	for logged := ""; ; {
		err := g.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if text := fmt.Sprint(err); text != logged {
			g.log.Error("Failed to start gossip; retrying", "error", err)
			logged = text
		}
		if !wakeup.Sleep(ctx, gossipRetryInterval) {
			return
		}
	}
}

func (g *Gossip) runOnce(ctx context.Context) error {
	g.mu.Lock()
	cfg := g.cfg
	g.mu.Unlock()
	if !cfg.Bind.IsValid() || len(cfg.Keys) == 0 {
		<-ctx.Done()
		return nil
	}
	transport, err := g.newTransport(cfg)
	if err != nil {
		return err
	}
	g.mu.Lock()
	g.running = transport
	transport.PublishState(g.state)
	transport.PublishHealth(g.reports)
	peers, keys := g.peers, g.cfg.Keys
	g.mu.Unlock()
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.running = nil
	}()
	if peers != nil {
		transport.SetPeers(peers)
	}
	g.setKeys(transport, keys)
	return transport.Run(ctx)
}

func (g *Gossip) setKeys(transport Transport, keys [][]byte) {
	if err := transport.SetKeys(keys); err != nil {
		g.log.Error("Failed to change the gossip keys", "error", err)
	}
}

// Configure sets the local address, the settings, the keys and the peers.
func (g *Gossip) Configure(bind netip.Addr, settings GossipSettings, set Set) {
	g.Publish(func(s *gossip.State) { s.Heartbeat = settings.Heartbeat })
	port, peers := cmp.Or(settings.Port, gossip.DefaultPort), endpoints(set, bind)
	g.mu.Lock()
	old, running := g.cfg, g.running
	g.cfg.Bind = bind
	g.cfg.Port = port
	g.cfg.ProbeInterval = settings.ProbeInterval
	g.cfg.Keys = set.Keys
	g.peers = peers
	g.mu.Unlock()
	if old.Bind != bind || old.Port != port || old.ProbeInterval != settings.ProbeInterval || len(old.Keys) == 0 && len(set.Keys) > 0 {
		g.restart.Notify()
		return
	}
	if running == nil {
		return
	}
	if peers != nil {
		running.SetPeers(peers)
	}
	if !keylist.Equal(old.Keys, set.Keys) {
		g.setKeys(running, set.Keys)
	}
}

// endpoints returns the peers with their addresses in the family of bind, or nil if the peers are
// unknown.
func endpoints(set Set, bind netip.Addr) []gossip.Peer {
	if !set.Known && set.Restored == nil {
		return nil
	}
	all := []gossip.Peer{}
	for _, p := range set.ListOrRestored() {
		peer := gossip.Peer{Node: p.Node}
		for _, addr := range p.Addresses() {
			if addr.Is4() == bind.Is4() && !addr.IsLinkLocalUnicast() {
				peer.Addr = cmp.Or(peer.Addr, addr)
			}
		}
		all = append(all, peer)
	}
	return all
}

// Publish changes the state that this director sends to its peers. Calls are serialized, so a
// change that reads its input inside the callback never overwrites a newer one. The callback must
// not block, and must replace slices instead of modifying them.
func (g *Gossip) Publish(change func(*gossip.State)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.state)
	if g.running != nil {
		g.running.PublishState(g.state)
	}
}

// PublishHealth sets the health reports that this director sends to its peers.
func (g *Gossip) PublishHealth(reports []gossip.HealthReport) {
	g.mu.Lock()
	g.reports = reports
	running := g.running
	g.mu.Unlock()
	if running != nil {
		running.PublishHealth(reports)
	}
}

func (g *Gossip) transport() Transport {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.running
}

// HealthReports returns the health reports received from a peer.
func (g *Gossip) HealthReports(node string) map[gossip.Service]gossip.ReceivedReport {
	if t := g.transport(); t != nil {
		return t.HealthReports(node)
	}
	return nil
}

// View returns the current members. It is empty while gossip is not running.
func (g *Gossip) View() gossip.View {
	if t := g.transport(); t != nil {
		return t.View()
	}
	return gossip.View{}
}

// ProcessExists reports whether the director process of a node exists, stalled or not. Without
// gossip the result is false, so no takeover is delayed.
func (g *Gossip) ProcessExists(ctx context.Context, node string) bool {
	t := g.transport()
	return t != nil && t.ProcessExists(ctx, node)
}

// Observe implements liveness.Gossip.
func (g *Gossip) Observe(now, resumedAt time.Time) {
	if t := g.transport(); t != nil {
		t.Observe(now, resumedAt)
	}
}

// Send implements liveness.Gossip.
func (g *Gossip) Send(now time.Time) liveness.Schedule {
	if t := g.transport(); t != nil {
		return t.Send(now)
	}
	return liveness.Schedule{}
}
