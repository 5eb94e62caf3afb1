package peerprobe

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// A switch that suppresses ARP answers for a dead director and its VIPs. Only the node itself can answer an echo
// request or a connection, but a new firewall rule silences those too. Their silence therefore outweighs ARP only if:
//
//   - the node has answered one of them before;
//   - gossip has declared it dead, so no other director hears it either;
//   - a reference host still answers echo requests, if any ever did.
//
// The election also lets a renewed Lease outweigh it.

func (p *Prober) ping(ctx context.Context, targets []netip.Addr) map[netip.Addr]bool {
	return p.cfg.Ping(ctx, p.env.View().Link(p.cfg.Interface).Index, targets)
}

// learnProofs finds out which directors and reference hosts can prove that they live.
func (p *Prober) learnProofs(ctx context.Context, references []netip.Addr) {
	if p.cfg.Ping == nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	proven := map[netip.Addr]bool{}
	connections := map[netip.Addr]*atomic.Bool{}
	for _, host := range references {
		proven[host] = p.isProven(host)
	}
	for _, peer := range p.env.Peers().List {
		if peer.OtherRack || !peer.Address.IsValid() {
			continue
		}
		proven[peer.Address] = p.isProven(peer.Address)
		if !proven[peer.Address] {
			connections[peer.Address] = p.connect(ctx, peer)
		}
	}
	maps.Copy(proven, p.ping(ctx, slices.DeleteFunc(slices.Collect(maps.Keys(proven)), p.isProven)))
	for addr, replied := range connections {
		proven[addr] = proven[addr] || replied.Load()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.proven = proven
}

func (p *Prober) isProven(host netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.proven[host]
}

// proof is the result of a probe above ARP.
type proof struct {
	// unresponsive means that the peer's silence outweighs ARP.
	unresponsive bool
	// witnesses are the reference hosts that have answered meanwhile.
	witnesses []netip.Addr
	// spared means that other hosts were probed only if the peer did not answer at once.
	spared bool
}

// demandProof probes a peer above ARP, until ctx ends. Call the result after an ARP probe.
func (p *Prober) demandProof(ctx context.Context, peer peers.Peer, references []netip.Addr) func() proof {
	if m, _ := p.env.Peers().Gossip.Member(peer.Node); !m.Liveness.Is(liveness.Dead) || !p.isProven(peer.Address) {
		return func() proof { return proof{} }
	}
	connected := p.connect(ctx, peer)
	done := make(chan map[netip.Addr]bool, 1)
	go func() { done <- p.ping(ctx, append(peer.Addresses(), references...)) }()
	return func() proof {
		replied := <-done
		witnesses := slices.DeleteFunc(slices.Clone(references), func(host netip.Addr) bool { return !replied[host] })
		cutOff := len(witnesses) == 0 && slices.ContainsFunc(references, p.isProven)
		alive := connected.Load() || replied[peer.Address] || replied[peer.IPv6Address]
		return proof{unresponsive: !alive && !cutOff, witnesses: witnesses}
	}
}

// discardProxyAnswers records the result of demandProof, and removes the answers in the name of all unresponsive
// directors. It reports whether any was in the name of this one.
func (p *Prober) discardProxyAnswers(found neighbor.Result, node string, unresponsive bool) (discarded bool) {
	set := p.env.Peers()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unresponsive[node] = unresponsive
	maps.DeleteFunc(p.unresponsive, func(name string, is bool) bool {
		m, _ := set.Gossip.Member(name)
		return !is || !m.Liveness.Is(liveness.Dead)
	})
	own := set.ByNode(node).Addresses()
	for addr, macs := range found.Answers {
		found.Answers[addr] = slices.DeleteFunc(slices.Clone(macs), func(mac ethernet.MAC) bool {
			owner := set.ByMAC(mac).Node
			if slices.Contains(own, addr) {
				owner = node // Proxy ARP answers with the switch's MAC address.
			}
			discarded = discarded || p.unresponsive[owner] && owner == node
			return p.unresponsive[owner]
		})
	}
	return discarded
}
