package gossip

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// acceptedFor is how long a successful probe is reused. Every group probes its holder, and
// each connection stays in the accept queue of a stalled process.
const acceptedFor = 50 * time.Millisecond

// CloseProbe closes a connection that only tested a gossip port. memberlist ignores an empty stream
// that has its label, and logs an error for one without.
func CloseProbe(conn net.Conn, pool string) {
	_ = memberlist.AddLabelHeaderToStream(conn, pool)
	_ = conn.Close()
}

// ProcessExists reports whether the gossip port of a member accepts a TCP connection before
// ctx ends. The kernel accepts it for a stalled process and refuses it for a dead one, which
// gossip messages cannot distinguish. The result is false for a member that never joined.
func (g *Gossip) ProcessExists(ctx context.Context, node string) bool {
	g.mu.Lock()
	r := g.members.records[node]
	if r == nil || !r.addr.IsValid() {
		g.mu.Unlock()
		return false
	}
	addr, recent := r.addr, g.cfg.Now().Sub(r.acceptedAt) < acceptedFor
	g.mu.Unlock()
	if recent {
		return true
	}
	conn, err := g.cfg.Dial(ctx, "tcp", addr.String())
	if err != nil {
		return false
	}
	CloseProbe(conn, g.cfg.Pool)
	g.mu.Lock()
	defer g.mu.Unlock()
	r.acceptedAt = g.cfg.Now()
	return true
}
