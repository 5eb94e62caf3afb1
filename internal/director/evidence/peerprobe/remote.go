package peerprobe

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// Three attempts fit into one ARP probe, so that a lost packet does not count as a dead node.
const (
	remoteAttempts = 3
	remoteInterval = 30 * time.Millisecond
)

// Dial is net.Dialer.DialContext.
type Dial func(ctx context.Context, network, address string) (net.Conn, error)

// reach returns the addresses to probe by ARP. It instead connects to a peer in another rack.
func (p *Prober) reach(ctx context.Context, peer peers.Peer) (addresses []netip.Addr, replied *atomic.Bool) {
	if peer.OtherRack {
		return nil, p.connect(ctx, peer)
	}
	return peer.Addresses(), &atomic.Bool{}
}

// connect connects to a peer's gossip port until ctx ends. Its kernel accepts or refuses that without the process.
func (p *Prober) connect(ctx context.Context, peer peers.Peer) (replied *atomic.Bool) {
	replied = &atomic.Bool{}
	pool := p.env.View().Pool
	to := netip.AddrPortFrom(peer.Address, cmp.Or(pool.Gossip.Port, gossip.DefaultPort))
	for i := range remoteAttempts {
		time.AfterFunc(time.Duration(i)*remoteInterval, func() {
			if replied.Load() {
				return
			}
			if err := p.connects(ctx, to, pool.Name); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
				replied.Store(true)
			}
		})
	}
	return replied
}

// connectToGossip completes an attempt that has begun. The peer warns of a connection that is closed without a label.
func (dial Dial) connectToGossip(ctx context.Context, to netip.AddrPort, pool string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	conn, err := dial(ctx, "tcp", to.String())
	if err == nil {
		gossip.CloseProbe(conn, pool)
	}
	return err
}
