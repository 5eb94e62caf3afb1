package arpprobe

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

// reach returns the addresses to probe by ARP. For a peer in another rack it instead connects to the gossip
// port until ctx ends. The peer's kernel accepts or refuses that without the process.
func (p *Prober) reach(ctx context.Context, peer peers.Peer) (addresses []netip.Addr, replied *atomic.Bool) {
	replied = &atomic.Bool{}
	view := p.env.View()
	if !peer.OtherRack {
		return peer.Addresses(), replied
	}
	to := netip.AddrPortFrom(peer.Address, cmp.Or(view.Pool.Gossip.Port, gossip.DefaultPort))
	for i := range remoteAttempts {
		time.AfterFunc(time.Duration(i)*remoteInterval, func() {
			if !replied.Load() && kernelReplies(ctx, to, view.Pool.Name) {
				replied.Store(true)
			}
		})
	}
	return nil, replied
}

func kernelReplies(ctx context.Context, to netip.AddrPort, pool string) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	gossip.CloseProbe(conn, pool)
	return true
}
