// Package packetsocket implements ethernet.Network with Linux packet sockets. It is separate so
// that code which only handles frames and MAC addresses does not link it. Start with Network.
package packetsocket

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/datagram"
)

// bufferBytes holds the announcements for a takeover of several thousand VIPs, or one reply from each of 1,800
// hosts. It also bounds the frames that queue up during a stall; see maxDrainFrames in package ethernet.
const bufferBytes = 4 << 20

// Network implements ethernet.Network in the network namespace of the calling thread.
type Network struct{}

// Listen implements ethernet.Network.
func (Network) Listen(index int, f ethernet.Family) (ethernet.Port, error) {
	protocol, program := unix.ETH_P_ARP, ethernet.ARPFilter()
	if f == ethernet.IPv6 {
		protocol, program = unix.ETH_P_IPV6, ethernet.NDPFilter()
	}
	p, err := Open(index, protocol, program)
	if err != nil {
		return nil, err
	}
	return p, nil
}

// ListenForReplies is like Network.Listen, but omits requests. A storm of them would fill a socket that is read rarely.
func ListenForReplies(index int, f ethernet.Family) (*Port, error) {
	if f == ethernet.IPv6 {
		return Open(index, unix.ETH_P_IPV6, ethernet.AdvertisementFilter())
	}
	return Open(index, unix.ETH_P_ARP, ethernet.ARPReplyFilter())
}

// Port implements ethernet.Port. It bypasses the methods of packet.Conn, which block.
type Port struct {
	conn  *packet.Conn
	raw   syscall.RawConn
	drops datagram.DropCounter
}

// Open opens a packet socket on an interface, for the frames of an EtherType that pass a
// BPF program. It uses the network namespace of the calling thread.
func Open(index, etherType int, program []bpf.Instruction) (*Port, error) {
	filter, err := bpf.Assemble(program)
	if err != nil {
		return nil, fmt.Errorf("assembling the socket filter: %w", err)
	}
	conn, err := packet.Listen(&net.Interface{Index: index}, packet.Raw, etherType, &packet.Config{Filter: filter})
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { datagram.SetBuffers(int(fd), bufferBytes) })
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &Port{conn: conn, raw: raw}, nil
}

// SetDeadline sets the time at which Wait fails with os.ErrDeadlineExceeded.
func (p *Port) SetDeadline(t time.Time) error { return p.conn.SetReadDeadline(t) }

// Wait implements ethernet.Port.
func (p *Port) Wait() error {
	var failed error
	err := p.raw.Read(func(fd uintptr) bool {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		n, err := unix.Poll(polled, 0)
		if err != nil && !errors.Is(err, unix.EINTR) {
			failed = os.NewSyscallError("poll", err)
		}
		return n > 0 || failed != nil
	})
	return errors.Join(err, failed)
}

// Receive implements ethernet.Port.
func (p *Port) Receive(buf []byte) (int, bool, error) {
	var n int
	err := p.control(func(fd int) (err error) {
		n, err = unix.Read(fd, buf)
		return err
	})
	switch {
	case err == nil:
		return n, true, nil
	// The kernel reports ENETDOWN once when the interface goes down. The socket recovers with it.
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR), errors.Is(err, unix.ENETDOWN):
		return 0, false, nil
	default:
		return 0, false, fmt.Errorf("receiving: %w", err)
	}
}

// Overflowed reports whether the socket has dropped a frame since the last call. It is not safe for concurrent use.
func (p *Port) Overflowed() (overflowed bool) {
	_ = p.raw.Control(func(fd uintptr) { overflowed = p.drops.Rose(int(fd)) }) // It fails only for a closed socket.
	return overflowed
}

// Send implements ethernet.Port.
func (p *Port) Send(frame []byte) error {
	err := p.control(func(fd int) error {
		_, err := unix.Write(fd, frame)
		return err
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.ENOBUFS):
		return fmt.Errorf("sending: %w", ethernet.ErrQueueFull)
	default:
		return fmt.Errorf("sending: %w", err)
	}
}

// Close implements ethernet.Port.
func (p *Port) Close() error { return p.conn.Close() }

// control calls f with the socket's descriptor. It can run concurrently with Wait.
func (p *Port) control(f func(fd int) error) error {
	var failed error
	if err := p.raw.Control(func(fd uintptr) { failed = f(int(fd)) }); err != nil {
		return err
	}
	return failed
}

// Member implements ethernet.Network.
func (Network) Member(index int) (ethernet.Member, error) {
	// A packet socket's membership only programs the NIC. An IPv6 socket also sends the MLD report
	// without which a snooping switch withholds solicitations. The socket is not bound to a port,
	// so it receives nothing.
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	return &memberSocket{fd: fd, index: index}, nil
}

// memberSocket implements Member.
type memberSocket struct{ fd, index int }

func (m *memberSocket) Join(group netip.Addr) error { return m.option(unix.IPV6_JOIN_GROUP, group) }

func (m *memberSocket) Leave(group netip.Addr) error { return m.option(unix.IPV6_LEAVE_GROUP, group) }

func (m *memberSocket) Close() error { return os.NewSyscallError("close", unix.Close(m.fd)) }

func (m *memberSocket) option(option int, group netip.Addr) error {
	request := unix.IPv6Mreq{Multiaddr: group.As16(), Interface: uint32(m.index)}
	return os.NewSyscallError("setsockopt", unix.SetsockoptIPv6Mreq(m.fd, unix.IPPROTO_IPV6, option, &request))
}
