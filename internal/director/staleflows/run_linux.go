package staleflows

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/datagram"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// settleTime lets a change of the kernel show in the state that Run is given.
	settleTime = 300 * time.Millisecond
	// maxQueued messages wait for it. That suffices for a million flows.
	maxQueued = 1024
	// bufferBytes holds a burst of messages, which overflows a socket buffer of the default size.
	bufferBytes = 4 << 20
)

// Run corrects the messages for a running daemon in this process's network namespace, until ctx ends or a socket
// fails. kernel returns the last observed state of a VIP.
func Run(ctx context.Context, daemon ipvs.SyncDaemon, running ipvs.SyncState, kernel func(netstate.Key) netstate.State) error {
	daemon = daemon.WithDefaults()
	group, ctx := errgroup.WithContext(ctx)
	for i := range uint16(max(running.Ports, 1)) {
		l := listener{id: daemon.ID, source: running.Source, kernel: kernel, queue: make(chan []flow, maxQueued)}
		l.group = netip.AddrPortFrom(running.Group, daemon.Port+i)
		group.Go(func() error {
			if err := l.open(daemon.Interface); err != nil {
				return fmt.Errorf("listening on %s: %w", l.group, err)
			}
			defer func() { _ = l.conn.Close() }()
			group.Go(l.receive)
			return l.correct(ctx)
		})
	}
	return group.Wait()
}

// listener shares one port with the daemon.
type listener struct {
	id     uint8
	source netip.Addr
	group  netip.AddrPort
	conn   *net.UDPConn
	// control is the ancillary data of each message.
	control []byte
	queue   chan []flow
	kernel  func(netstate.Key) netstate.State
}

// open binds to the group and the device, like the daemon, so that the guard filters the senders. Package net would
// bind to all addresses. With a TTL of 0, messages do not leave this node.
func (l *listener) open(device string) error {
	family, bind := unix.AF_INET, l.bind4
	if l.group.Addr().Is6() {
		family, bind = unix.AF_INET6, l.bind6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), "sync")
	defer func() { _ = file.Close() }()
	datagram.SetBuffers(fd, bufferBytes)
	err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.BindToDevice(fd, device), bind(fd))
	if err != nil {
		return err
	}
	conn, err := net.FilePacketConn(file)
	l.conn, _ = conn.(*net.UDPConn)
	return err
}

func (l *listener) bind4(fd int) error {
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_TTL, 0),
		unix.SetsockoptInet4Addr(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, l.source.As4()),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: l.group.Addr().As4(), Port: int(l.group.Port())}),
	)
}

// bind6 also joins the group. The kernel would otherwise transmit messages despite their hop limit once the
// daemon has stopped (ip6_finish_output2 in net/ipv6/ip6_output.c).
func (l *listener) bind6(fd int) error {
	index, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX)
	if err != nil {
		return err
	}
	group := l.group.Addr().As16()
	l.control = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: l.source.As16(), Ifindex: uint32(index)})
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 0),
		unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, &unix.IPv6Mreq{Multiaddr: group, Interface: uint32(index)}),
		unix.Bind(fd, &unix.SockaddrInet6{Addr: group, Port: int(l.group.Port())}),
	)
}

func (l *listener) receive() error {
	buffer := make([]byte, math.MaxUint16)
	for {
		n, from, err := l.conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("receiving: %w", err)
		}
		if records := udpFlows(buffer[:n], l.id); len(records) > 0 && from.Addr().WithZone("") != l.source {
			l.enqueue(records)
		}
	}
}

// enqueue examines flows at once, because a server that is added later does not become their destination.
func (l *listener) enqueue(records []record) {
	flows, current := make([]flow, len(records)), newView(l.kernel)
	for i := range flows {
		flows[i].record = records[i]
		current.examine(&flows[i])
	}
	select {
	case l.queue <- flows:
	default:
	}
}

func (l *listener) correct(ctx context.Context) error {
	var flows []flow
	for ctx.Err() == nil {
		if len(flows) == 0 {
			select {
			case <-ctx.Done():
			case flows = <-l.queue:
			}
		}
		for range len(l.queue) {
			flows = append(flows, <-l.queue...)
		}
		wakeup.Sleep(ctx, settleTime)
		var changed []record
		changed, flows = newView(l.kernel).corrections(flows)
		for batch := range slices.Chunk(changed, recordsPerMessage) {
			if _, _, err := l.conn.WriteMsgUDPAddrPort(encode(batch, l.id), l.control, l.group); err != nil {
				return fmt.Errorf("sending: %w", err)
			}
		}
	}
	return nil
}
