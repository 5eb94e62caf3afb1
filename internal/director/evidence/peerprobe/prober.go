// Package peerprobe probes a suspected director by ARP or NDP on behalf of the election. Lost
// gossip alone proves nothing, so a Prober checks whether the director's node and VIPs still
// answer. It probes reference hosts at the same time, to distinguish a dead node from this
// director's own isolation. Start with Prober.Run. proof.go handles switches that answer for dead nodes.
// silentnodes.go keeps new connections from the servers on a node that has failed a probe.
package peerprobe

import (
	"context"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// maxLossSilence is the longest silence that random packet loss plausibly causes.
const maxLossSilence = time.Second

// proofTimeout is how long a node has to answer above ARP.
const proofTimeout = 100 * time.Millisecond

// Network finds the owners of addresses on one link.
type Network interface {
	Probe(ctx context.Context, targets []netip.Addr) (neighbor.Result, error)
	Confirm(ctx context.Context, targets []netip.Addr, suspicion neighbor.Suspicion) (neighbor.Result, error)
}

// Config configures a Prober.
type Config struct {
	// Interface names the link in the View.
	Interface string
	// Representative returns a VIP of a group, or the zero Addr.
	Representative func(group int) netip.Addr
	// Plans yields the plans, whose real servers can be reference hosts.
	Plans func() iter.Seq2[uint64, plan.Desired]
	// Workers returns the addresses of the nodes outside the pool, which can be reference hosts too. It may be nil.
	Workers func() []netip.Addr
	// Routers returns the routers among the node's next hops on the link. It may be nil.
	Routers func() []netip.Addr
	// Ping is ping.Probe, or nil.
	Ping func(ctx context.Context, index int, targets []netip.Addr) map[netip.Addr]bool
	// Dial connects to the gossip port of a peer.
	Dial Dial
	// Report passes a result to a group's elector.
	Report func(group int, result election.NetworkProbe)
	// Silent learns which nodes have answered a probe, and which have not.
	Silent *SilentNodes
}

// Prober probes the directors that the decisions in the View name, on one link.
type Prober struct {
	env       *state.Env
	cfg       Config
	requested wakeup.Signal
	// joined is notified when a peer has appeared.
	joined   wakeup.Signal
	connects func(ctx context.Context, to netip.AddrPort, pool string) error

	mu sync.Mutex
	// inFlight holds the nodes that are being probed.
	inFlight map[string]bool
	// reportedAt is when each group last received a result, by Env.Clock.
	reportedAt map[int]time.Time
	// references lists the reference hosts in order of preference.
	references []reference
	// proven holds the directors and reference hosts that have answered a probe above ARP.
	proven map[netip.Addr]bool
	// unresponsive holds the directors whose last probe got no other answer than by ARP.
	unresponsive map[string]bool
}

// New returns a Prober.
func New(env *state.Env, cfg Config) *Prober {
	return &Prober{
		env:          env,
		cfg:          cfg,
		requested:    wakeup.NewSignal(),
		joined:       wakeup.NewSignal(),
		connects:     cfg.Dial.connectToGossip,
		inFlight:     map[string]bool{},
		reportedAt:   map[int]time.Time{},
		unresponsive: map[string]bool{},
	}
}

// PeersChanged reports that a director has joined or left gossip. It never blocks.
func (p *Prober) PeersChanged() { p.joined.Notify() }

// Request reports that a decision needs a probe. It never blocks.
func (p *Prober) Request() { p.requested.Notify() }

// Run probes until ctx ends. A probe takes 100 ms, so different nodes are probed concurrently.
func (p *Prober) Run(ctx context.Context, network Network) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { p.watchReferences(ctx, network) })
	for p.requested.Await(ctx) {
		for _, node := range p.suspects() {
			if p.begin(node) {
				wg.Go(func() {
					defer p.end(node)
					p.probeAndReport(ctx, network, node)
				})
			}
		}
	}
}

// begin returns false if the node is already being probed.
func (p *Prober) begin(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	busy := p.inFlight[node]
	p.inFlight[node] = true
	return !busy
}

func (p *Prober) end(node string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.inFlight, node)
}

// suspects returns the nodes to probe. It ignores decisions that predate the group's last result.
func (p *Prober) suspects() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var nodes []string
	for number, g := range p.env.View().Groups {
		if node := g.Decision.Probe; node != "" && g.Decision.At.After(p.reportedAt[number]) && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// probeAndReport reports to the groups that need a result when the probe ends. After a failure
// the next decision requests another probe.
func (p *Prober) probeAndReport(ctx context.Context, network Network, node string) {
	results, err := p.probe(ctx, network, node)
	if err != nil && ctx.Err() == nil && !errors.Is(err, neighbor.ErrStalled) && !errors.Is(err, neighbor.ErrNotReady) {
		p.env.Log.Warn("Failed to probe another director", "node", node, "error", err)
	}
	for number, result := range results {
		p.recordSilence(result)
		if p.env.View().Groups[number].Decision.Probe != node {
			continue
		}
		p.cfg.Report(number, result)
		p.mu.Lock()
		p.reportedAt[number] = p.env.Clock.Now()
		p.mu.Unlock()
	}
}

// probe probes a node, the reference hosts and one VIP of each affected group, and returns the
// results by group.
func (p *Prober) probe(ctx context.Context, network Network, node string) (map[int]election.NetworkProbe, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	peer := p.env.Peers().ByNode(node)
	addresses, remoteReplied := p.reach(ctx, peer)
	references := p.responsiveReferences(addresses)
	routers := p.routers()
	vips := p.affectedVIPs(node)
	targets := slices.Concat(addresses, references)
	for _, addr := range slices.AppendSeq(addressesOf(routers), maps.Values(vips)) {
		if addr.IsValid() && !slices.Contains(targets, addr) {
			targets = append(targets, addr)
		}
	}
	if len(targets) == 0 {
		return nil, nil
	}
	found, proof, err := p.exchange(ctx, network, peer, targets, references, routers)
	if err != nil {
		return nil, err
	}
	p.recordAnswers(found)
	silentPeers := p.silentPeers(found, references)
	if proof.spared && countAnswered(found, addresses) > 0 {
		routers = nil
	}
	proxied := p.discardProxyAnswers(found, node, proof.unresponsive)
	if proxied {
		references = proof.witnesses
	}
	results := map[int]election.NetworkProbe{}
	view := p.env.View()
	set := p.env.Peers()
	for number, vip := range vips {
		// During an API server outage, two directors that gossip has separated can both hold an expired Lease. If each
		// counted the other's reply, both would stop announcing. Such a holder therefore ignores peers that gossip has
		// lost.
		includeLost := view.Groups[number].Decision.Reason != election.HoldingUnconfirmed
		results[number] = election.NetworkProbe{
			Node: node, Start: p.env.Clock.FromBoot(found.Begun), End: p.env.Clock.FromBoot(found.Ended),
			NodeReplied: countAnswered(found, addresses) > 0 || remoteReplied.Load(), VIPReplied: set.AnyRunning(found.Answers[vip], includeLost),
			HostsProbed: len(references), HostsReplied: countAnswered(found, references), Proxied: proxied, SilentPeers: silentPeers,
			Routers: assessRouters(routers, found),
		}
	}
	return results, nil
}

// affectedVIPs returns a VIP or the zero Addr for each group that needs the result of a probe. That includes all
// groups that the node holds, because their electors notice its death one after another.
func (p *Prober) affectedVIPs(node string) map[int]netip.Addr {
	vips := map[int]netip.Addr{}
	for number, g := range p.env.View().Groups {
		if g.Decision.Probe == node || g.Holder == node {
			vips[number] = p.cfg.Representative(number)
		}
	}
	return vips
}

// exchange sends the requests of a probe. Answers above ARP are not queued during a pause of this process, so a
// probe that needs them must be free of pauses.
func (p *Prober) exchange(
	ctx context.Context, network Network, peer peers.Peer, targets, references []netip.Addr, routers []reference,
) (neighbor.Result, proof, error) {
	m, _ := p.env.Peers().Gossip.Member(peer.Node)
	suspicion := neighbor.Suspicion{Suspect: peer.Addresses(), References: references, Timeout: m.State.ProbeTime()}
	if anyHasAnswered(routers) {
		suspicion.Routers = addressesOf(routers)
	} else {
		// Their silence prevents no takeover, so it must not delay one.
		suspicion.References = slices.Concat(references, addressesOf(routers))
	}
	// This probe alone can cause a takeover, and a lossy link drops heartbeats and replies alike. Confirm therefore
	// repeats its requests to a silent node, while a live one costs a single request.
	if m.Suspected().Is(liveness.Overdue, liveness.Silent) && !peer.OtherRack {
		found, err := network.Confirm(ctx, targets, suspicion)
		return found, proof{spared: true}, err
	}
	awaitProof := p.demandProof(ctx, peer, references)
	// Heavy loss also makes gossip declare a holder dead, for moments.
	mayBeLoss := m.Suspicion.Lost() && p.env.Clock.Now().Sub(m.LastSeen) < maxLossSilence
	if !mayBeLoss || peer.OtherRack {
		found, err := network.Probe(ctx, targets)
		return found, awaitProof(), err
	}
	// The references must be probed even if a switch answers for the node.
	found, err := network.Confirm(ctx, targets, neighbor.Suspicion{Suspect: peer.Addresses(), Timeout: proofTimeout})
	above := awaitProof()
	if paused := found.Ended-found.Begun > proofTimeout+liveness.MaxPause; paused {
		above = proof{}
	}
	return found, above, err
}

// silentPeers returns the directors that are among the references and have not answered, if another reference has.
func (p *Prober) silentPeers(found neighbor.Result, references []netip.Addr) election.NodeSet {
	var nodes []string
	connected := countAnswered(found, references) > 0
	for _, peer := range p.env.Peers().List {
		if connected && slices.Contains(references, peer.Address) && len(found.Answers[peer.Address]) == 0 {
			nodes = append(nodes, peer.Node)
		}
	}
	return election.NewNodeSet(nodes)
}

// Evidence reports whether a probe of a director would have a reference host, and whether that director has answered above ARP.
func (p *Prober) Evidence(node string) (hasReference, proven bool) {
	peer := p.env.Peers().ByNode(node)
	return len(p.responsiveReferences(peer.Addresses())) > 0, peer.OtherRack || p.isProven(peer.Address)
}

func countAnswered(found neighbor.Result, addrs []netip.Addr) int {
	n := 0
	for _, addr := range addrs {
		if len(found.Answers[addr]) > 0 {
			n++
		}
	}
	return n
}
