package reachability

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// frameLimit is enough of a frame to tell what it answers.
const frameLimit = 256

// line is a packet socket on the announcement interface.
type line struct {
	conn *packet.Conn
	raw  syscall.RawConn
}

// reserve keeps a TCP port of an address from being used by others, until it is
// released. What arrives for it finds no socket.
func reserve(addr netip.Addr) (port uint16, release func(), err error) {
	// For IPv6 of all addresses: one of a link alone would need its interface.
	family, local := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{})
	if addr.Is4() {
		family, local = unix.AF_INET, &unix.SockaddrInet4{Addr: addr.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, nil, os.NewSyscallError("socket", err)
	}
	release = func() { _ = unix.Close(fd) }
	if err := unix.Bind(fd, local); err != nil {
		release()
		return 0, nil, os.NewSyscallError("bind", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		release()
		return 0, nil, os.NewSyscallError("getsockname", err)
	}
	switch bound := bound.(type) {
	case *unix.SockaddrInet4:
		return uint16(bound.Port), release, nil
	case *unix.SockaddrInet6:
		return uint16(bound.Port), release, nil
	default:
		release()
		return 0, nil, errors.New("a port of another family")
	}
}

// listen opens a socket that hears what answers questions from the ports. It hears
// all protocols of Ethernet, since what goes to a macvlan interface of this node is
// told to nobody else (__netif_receive_skb_core).
func listen(index int, six bool, ports []uint16) (*line, error) {
	filter, err := bpf.Assemble(filterFor(six, ports))
	if err != nil {
		return nil, err
	}
	conn, err := packet.Listen(&net.Interface{Index: index}, packet.Raw, unix.ETH_P_ALL, &packet.Config{Filter: filter})
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &line{conn, raw}, nil
}

func (l *line) close() { _ = l.conn.Close() }

func (l *line) send(frame []byte) error {
	var failed error
	err := l.raw.Control(func(fd uintptr) { _, failed = unix.Write(int(fd), frame) })
	return errors.Join(err, failed)
}

// receive hands on frames until the time has come, the context ends or enough says so.
// Frames that wait in the socket then are handed on too: this process may have stood
// still.
func (l *line) receive(ctx context.Context, until time.Time, enough func(frame []byte) bool) error {
	if err := l.conn.SetReadDeadline(until); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = l.conn.SetReadDeadline(time.Unix(1, 0)) })()
	buf := make([]byte, frameLimit)
	for {
		n, _, err := l.conn.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		// Told once when the interface goes down.
		if err != nil && !errors.Is(err, unix.ENETDOWN) {
			return err
		}
		if err == nil && enough(buf[:n]) {
			return nil
		}
	}
	return l.raw.Control(func(fd uintptr) {
		for {
			n, err := unix.Read(int(fd), buf)
			if err != nil || enough(buf[:n]) {
				return
			}
		}
	})
}

// filterFor lets through what comes in of a family and is TCP from or to one of the
// ports, or an ICMP error. So a busy node's traffic does not fill the socket.
func filterFor(six bool, ports []uint16) []bpf.Instruction {
	etherType, protocolAt, icmp, unreachable := uint32(unix.ETH_P_IP), uint32(ethernetLen+9), uint32(unix.IPPROTO_ICMP), uint32(3)
	// X is the length of the IP header.
	headerLen := bpf.Instruction(bpf.LoadMemShift{Off: ethernetLen})
	if six {
		etherType, protocolAt, icmp, unreachable = unix.ETH_P_IPV6, ethernetLen+6, unix.IPPROTO_ICMPV6, 1
		headerLen = bpf.LoadConstant{Dst: bpf.RegX, Val: ipv6Len}
	}
	pass, stop := bpf.RetConstant{Val: frameLimit}, bpf.RetConstant{Val: 0}
	program := []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtType},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.PACKET_OUTGOING, SkipTrue: 1},
		stop,
		bpf.LoadAbsolute{Off: 12, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: etherType, SkipTrue: 1},
		stop,
		headerLen,
		bpf.LoadAbsolute{Off: protocolAt, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: icmp, SkipTrue: 3},
		bpf.LoadIndirect{Off: ethernetLen, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unreachable, SkipTrue: 1},
		pass, // else the next comparison fails too
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: unix.IPPROTO_TCP, SkipTrue: 1},
		stop,
	}
	for _, end := range []uint32{0, 2} {
		program = append(program, bpf.LoadIndirect{Off: ethernetLen + end, Size: 2})
		for _, port := range ports {
			program = append(program, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: uint32(port), SkipTrue: 1}, pass)
		}
	}
	return append(program, stop)
}
