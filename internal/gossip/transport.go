package gossip

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/platform/datagram"
)

// errorBackoff is the pause after a failed read or accept.
const errorBackoff = 50 * time.Millisecond

// bufferBytes holds a burst of health reports, and the packets that wait for the neighbor lookup of a dead peer.
const bufferBytes = 2 << 20

// sockets implements memberlist.NodeAwareTransport. The library's own allocates 64 KiB for each packet,
// and does not connect from the address that the other members know.
type sockets struct {
	addr    netip.AddrPort
	udp     *net.UDPConn
	raw     syscall.RawConn
	tcp     *net.TCPListener
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
}

func listen(addr netip.AddrPort) (memberlist.NodeAwareTransport, error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	s := &sockets{addr: addr, udp: udp, tcp: tcp}
	s.raw, _ = udp.SyscallConn() // It fails only for a nil socket.
	_ = s.raw.Control(func(fd uintptr) { datagram.SetBuffers(int(fd), bufferBytes) })
	s.packets = make(chan *memberlist.Packet)
	s.streams = make(chan net.Conn)
	s.closed = make(chan struct{})
	buffer := make([]byte, 1<<16)
	go pump(s.packets, s.closed, func() (*memberlist.Packet, error) {
		size, from, err := udp.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return nil, err
		}
		return &memberlist.Packet{Buf: slices.Clone(buffer[:size]), From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}, nil
	})
	go pump(s.streams, s.closed, tcp.Accept)
	return s, nil
}

// send fails if the socket's buffer is full, because the liveness loop must not block.
func (s *sockets) send(packet []byte, to netip.AddrPort) (err error) {
	closed := s.raw.Control(func(fd uintptr) { err = datagram.Send(int(fd), packet, to) })
	return cmp.Or(closed, err)
}

// pump passes the results of next to a channel until the socket is closed.
func pump[T any](to chan<- T, closed <-chan struct{}, next func() (T, error)) {
	for {
		item, err := next()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			select {
			case <-time.After(errorBackoff):
			case <-closed:
			}
			continue
		}
		select {
		case to <- item:
		case <-closed:
			return
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (s *sockets) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return s.addr.Addr().AsSlice(), int(s.addr.Port()), nil
}

// PacketCh implements memberlist.Transport.
func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }

// StreamCh implements memberlist.Transport.
func (s *sockets) StreamCh() <-chan net.Conn { return s.streams }

// WriteTo implements memberlist.Transport.
func (s *sockets) WriteTo(packet []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		err = s.send(packet, to)
	}
	return time.Now(), err
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (s *sockets) WriteToAddress(packet []byte, to memberlist.Address) (time.Time, error) {
	return s.WriteTo(packet, to.Addr)
}

// DialTimeout implements memberlist.Transport.
func (s *sockets) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout, LocalAddr: &net.TCPAddr{IP: s.addr.Addr().AsSlice()}}
	return dialer.DialContext(context.Background(), "tcp", addr)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (s *sockets) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return s.DialTimeout(to.Addr, timeout)
}

// Shutdown implements memberlist.Transport. It may be called again.
func (s *sockets) Shutdown() error {
	if err := s.udp.Close(); err != nil {
		return err
	}
	close(s.closed)
	return s.tcp.Close()
}
