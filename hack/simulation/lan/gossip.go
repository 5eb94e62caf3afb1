package lan

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// listener is the TCP and UDP gossip port of a host. It implements memberlist.NodeAwareTransport.
type listener struct {
	process *Process
	addr    netip.AddrPort
	packets chan *memberlist.Packet
	streams chan net.Conn
	// held are the packets that have arrived during a pause.
	held []*memberlist.Packet
}

// ListenForGossip is gossip.Config.Listen.
func (p *Process) ListenForGossip(addr netip.AddrPort) (memberlist.NodeAwareTransport, error) {
	p.host.segment.mu.Lock()
	defer p.host.segment.mu.Unlock()
	if p.host.listener != nil || p.exited {
		return nil, syscall.EADDRINUSE
	}
	p.host.listener = &listener{
		process: p, addr: addr, packets: make(chan *memberlist.Packet, queueLength), streams: make(chan net.Conn, queueLength),
	}
	return p.host.listener, nil
}

func (l *listener) receive(packet *memberlist.Packet) {
	l.held = append(l.held, packet)
	if l.process.runs() {
		l.flush()
	}
}

func (l *listener) flush() {
	for _, packet := range l.held {
		packet.Timestamp = time.Now()
		select {
		case l.packets <- packet:
		default:
		}
	}
	l.held = l.held[:0]
}

func (l *listener) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return l.addr.Addr().AsSlice(), int(l.addr.Port()), nil
}

func (l *listener) PacketCh() <-chan *memberlist.Packet { return l.packets }

func (l *listener) StreamCh() <-chan net.Conn { return l.streams }

func (l *listener) WriteTo(data []byte, address string) (time.Time, error) {
	addr, err := netip.ParseAddrPort(address)
	l.process.Await()
	from, s := l.process.host, l.process.host.segment
	s.mu.Lock()
	defer s.mu.Unlock()
	if to := s.owner(addr.Addr()); !l.process.exited && s.passes(from, to, Gossip) {
		packet := &memberlist.Packet{Buf: slices.Clone(data), From: net.UDPAddrFromAddrPort(l.addr)}
		s.transmit(func() {
			if to.listener != nil {
				to.listener.receive(packet)
			}
		})
	}
	return time.Now(), err
}

func (l *listener) WriteToAddress(data []byte, to memberlist.Address) (time.Time, error) {
	return l.WriteTo(data, to.Addr)
}

func (l *listener) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	l.process.Await()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return l.process.Dial(ctx, "tcp", address)
}

func (l *listener) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return l.DialTimeout(to.Addr, timeout)
}

func (l *listener) Shutdown() error {
	h := l.process.host
	h.segment.mu.Lock()
	defer h.segment.mu.Unlock()
	if h.listener == l {
		h.listener = nil
	}
	return nil
}
