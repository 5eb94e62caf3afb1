package vipprobe

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
)

// snapLen is enough of a frame to match it to a probe.
const snapLen = 256

// reservePort binds a TCP port so that no other program uses it until release is called. The socket
// does not listen, so it receives nothing.
func reservePort(addr netip.Addr) (port uint16, release func(), err error) {
	// For IPv6, bind the wildcard address: a link-local one would need its interface.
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
		return 0, nil, errors.New("getsockname returned an unexpected address family")
	}
}

// receive calls handle for each frame until done returns true, the deadline passes or ctx ends. It
// then still handles the frames that are queued, because this process may have stalled.
func receive(ctx context.Context, port *packetsocket.Port, deadline time.Time, handle func(frame []byte), done func() bool) error {
	if err := port.SetDeadline(deadline); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = port.SetDeadline(time.Unix(1, 0)) })()
	for expired := false; !expired && !done(); {
		err := port.Wait()
		expired = errors.Is(err, os.ErrDeadlineExceeded)
		if err != nil && !expired {
			return err
		}
		if err := ethernet.Drain(port, handle); err != nil {
			return err
		}
	}
	return nil
}

// filterFor passes incoming packets of one family that are TCP from or to one of the ports, or ICMP
// destination unreachable. It keeps a busy node's traffic from filling the socket.
func filterFor(ipv6 bool, ports []uint16) []bpf.Instruction {
	etherType := uint32(unix.ETH_P_IP)
	protocolAt := uint32(ethernetLen + 9)
	icmp := uint32(unix.IPPROTO_ICMP)
	unreachable := uint32(3)
	// X is the length of the IP header.
	headerLen := bpf.Instruction(bpf.LoadMemShift{Off: ethernetLen})
	if ipv6 {
		etherType = unix.ETH_P_IPV6
		protocolAt = ethernetLen + 6
		icmp = unix.IPPROTO_ICMPV6
		unreachable = 1
		headerLen = bpf.LoadConstant{Dst: bpf.RegX, Val: ipv6Len}
	}
	pass, stop := bpf.RetConstant{Val: snapLen}, bpf.RetConstant{Val: 0}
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
		pass, // Other ICMP types also fail the next comparison.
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
