package lan

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// synInterval is Linux's first retransmission timeout.
const synInterval = time.Second

// Dial is net.Dialer.DialContext for TCP. Hosts refuse all ports but that of gossip.
func (p *Process) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	p.Await()
	for {
		roundTrip, answered := p.sendSYN(addr)
		if !answered {
			roundTrip = synInterval
		}
		if !wakeup.Sleep(ctx, roundTrip) {
			return nil, ctx.Err()
		}
		if answered {
			return p.connect(addr)
		}
	}
}

func (p *Process) sendSYN(addr netip.AddrPort) (roundTrip time.Duration, answered bool) {
	s := p.host.segment
	s.mu.Lock()
	defer s.mu.Unlock()
	to, traffic := s.owner(addr.Addr()), Other
	if addr.Port() == gossip.DefaultPort {
		traffic = Gossip
	}
	return s.latency() + s.latency(), !p.exited && s.passes(p.host, to, traffic) && s.passes(to, p.host, traffic)
}

func (p *Process) connect(addr netip.AddrPort) (net.Conn, error) {
	s := p.host.segment
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.owner(addr.Addr()).listener
	if l == nil || l.addr != addr {
		return nil, syscall.ECONNREFUSED
	}
	client := &conn{process: p, readable: wakeup.NewSignal()}
	server := &conn{process: l.process, readable: wakeup.NewSignal(), peer: client}
	client.peer = server
	select {
	case l.streams <- server:
	default:
	}
	return client, nil
}

// conn is one end of a TCP connection to a gossip port. Nothing is retransmitted, so a lost
// segment stalls it until its deadline.
type conn struct {
	process  *Process
	peer     *conn
	readable wakeup.Signal
	deadline time.Time
	// sent is the data in flight. A nil element is the FIN.
	sent     [][]byte
	received []byte
	stalled  bool
	// ended means that either end has closed the connection.
	ended bool
}

func (c *conn) lock() (unlock func()) {
	c.process.host.segment.mu.Lock()
	return c.process.host.segment.mu.Unlock
}

func (c *conn) Read(buf []byte) (int, error) {
	for {
		c.process.Await()
		unlock := c.lock()
		n, ended, deadline := copy(buf, c.received), c.ended, c.deadline
		c.received = c.received[n:]
		unlock()
		var expired <-chan time.Time
		switch {
		case n > 0:
			return n, nil
		case ended:
			return 0, io.EOF
		case !deadline.IsZero():
			expired = time.After(time.Until(deadline))
		}
		select {
		case <-c.readable:
		case <-expired:
			return 0, os.ErrDeadlineExceeded
		}
	}
}

func (c *conn) Write(data []byte) (int, error) {
	c.process.Await()
	defer c.lock()()
	if len(data) > 0 {
		c.send(slices.Clone(data))
	}
	return len(data), nil
}

func (c *conn) Close() error {
	defer c.lock()()
	c.ended = true
	c.readable.Notify()
	c.send(nil)
	return nil
}

// send keeps the order of segments, although their delays differ.
func (c *conn) send(segment []byte) {
	s := c.process.host.segment
	c.stalled = c.stalled || c.process.exited || !s.passes(c.process.host, c.peer.process.host, Gossip)
	if c.stalled {
		return
	}
	c.sent = append(c.sent, segment)
	s.transmit(func() {
		c.peer.received = append(c.peer.received, c.sent[0]...)
		c.peer.ended = c.peer.ended || c.sent[0] == nil
		c.sent = c.sent[1:]
		c.peer.readable.Notify()
	})
}

func (c *conn) LocalAddr() net.Addr { return &net.TCPAddr{IP: c.process.host.Addr.AsSlice()} }

func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) SetDeadline(deadline time.Time) error { return c.SetReadDeadline(deadline) }

func (c *conn) SetReadDeadline(deadline time.Time) error {
	defer c.lock()()
	c.deadline = deadline
	return nil
}

// SetWriteDeadline has no effect, because the buffer is never full.
func (*conn) SetWriteDeadline(time.Time) error { return nil }
