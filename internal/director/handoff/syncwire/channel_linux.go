package syncwire

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"net/netip"
	"os"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/platform/datagram"
)

// bufferBytes holds a burst of messages, which overflows a socket buffer of the default size.
const bufferBytes = 4 << 20

// sockets is the Channel of a real kernel.
type sockets struct {
	id     uint8
	source netip.Addr
	// group has the daemons' first port, to which the director sends.
	group netip.AddrPort
	// listeners share a port each with the daemon. What they send does not leave this node.
	listeners []*net.UDPConn
	toPeers   *net.UDPConn
	// control is the ancillary data of each message.
	control []byte
}

// Open returns the Channel of the running daemons in the calling thread's network namespace. The caller must call Listen.
func Open(daemon ipvs.SyncDaemon, running ipvs.SyncState) (Channel, error) {
	daemon = daemon.WithDefaults()
	s := &sockets{id: daemon.ID, source: running.Source, group: netip.AddrPortFrom(running.Group, daemon.Port)}
	var err error
	if s.toPeers, err = s.open(daemon.Interface, 0, int(daemon.TTL)); err != nil {
		return nil, fmt.Errorf("opening a socket for %s: %w", s.group, err)
	}
	for i := range uint16(max(running.Ports, 1)) {
		conn, err := s.open(daemon.Interface, daemon.Port+i, 0)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("listening on port %d of %s: %w", daemon.Port+i, running.Group, err)
		}
		s.listeners = append(s.listeners, conn)
	}
	return s, nil
}

func (s *sockets) close() {
	for _, conn := range append([]*net.UDPConn{s.toPeers}, s.listeners...) {
		_ = conn.Close() // Nothing is buffered.
	}
}

// open binds to the group and the device, like the daemon, so that the guard filters the senders. Package net would
// bind to all addresses. Messages reach only this node with a TTL of 0, and otherwise only the others.
func (s *sockets) open(device string, port uint16, ttl int) (*net.UDPConn, error) {
	family, bind := unix.AF_INET, s.bind4
	if s.group.Addr().Is6() {
		family, bind = unix.AF_INET6, s.bind6
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "sync")
	defer func() { _ = file.Close() }()
	loop := 0
	if ttl == 0 {
		loop = 1
		datagram.SetBuffers(fd, bufferBytes)
	}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, loop),
		unix.BindToDevice(fd, device),
		bind(fd, int(port), ttl, loop),
	)
	if err != nil {
		return nil, err
	}
	conn, err := net.FilePacketConn(file)
	udp, _ := conn.(*net.UDPConn)
	return udp, err
}

func (s *sockets) bind4(fd, port, ttl, loop int) error {
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_TTL, ttl),
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_LOOP, loop),
		unix.SetsockoptInet4Addr(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, s.source.As4()),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: s.group.Addr().As4(), Port: port}),
	)
}

// bind6 also joins the group. The kernel would otherwise transmit messages despite their hop limit once the
// daemon has stopped (ip6_finish_output2 in net/ipv6/ip6_output.c).
func (s *sockets) bind6(fd, port, hops, loop int) error {
	index, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX)
	if err != nil {
		return err
	}
	group := s.group.Addr().As16()
	s.control = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: s.source.As16(), Ifindex: uint32(index)})
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, hops),
		unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_LOOP, loop),
		unix.SetsockoptIPv6Mreq(fd, unix.IPPROTO_IPV6, unix.IPV6_JOIN_GROUP, &unix.IPv6Mreq{Multiaddr: group, Interface: uint32(index)}),
		unix.Bind(fd, &unix.SockaddrInet6{Addr: group, Port: port}),
	)
}

// Listen implements Channel.
func (s *sockets) Listen(ctx context.Context, handle func(netip.Addr, Message)) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, conn := range s.listeners {
		group.Go(func() error { return s.receive(conn, handle) })
	}
	<-ctx.Done()
	s.close()
	return group.Wait()
}

func (s *sockets) receive(conn *net.UDPConn, handle func(netip.Addr, Message)) error {
	buffer := make([]byte, math.MaxUint16)
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("receiving: %w", err)
		}
		if sender := from.Addr().WithZone(""); sender != s.source {
			handle(sender, Decode(buffer[:n], s.id))
		}
	}
}

// SendToPeers implements Channel.
func (s *sockets) SendToPeers(m Message) error { return s.send(s.toPeers, m) }

// SendToKernel implements Channel.
func (s *sockets) SendToKernel(records []Record) error {
	for _, batch := range Batches(records) {
		if err := s.send(s.listeners[0], Message{Records: batch}); err != nil {
			return err
		}
	}
	return nil
}

func (s *sockets) send(conn *net.UDPConn, m Message) error {
	if _, _, err := conn.WriteMsgUDPAddrPort(m.Encode(s.id), s.control, s.group); err != nil {
		return fmt.Errorf("sending: %w", err)
	}
	return nil
}

// Drops implements Channel. It is 0 if the kernel's sockets cannot be listed.
func (s *sockets) Drops() (drops uint64) {
	files, err := procfs.NewFS("/proc/thread-self")
	if err != nil {
		return 0
	}
	list := files.NetUDP
	if s.group.Addr().Is6() {
		list = files.NetUDP6
	}
	all, _ := list()
	for _, socket := range all {
		if socket.LocalPort == uint64(s.group.Port()) && socket.Drops != nil {
			drops += *socket.Drops
		}
	}
	return drops
}

// ReadTable implements Channel. It shares no lock and no thread with the programming of IPVS.
func (s *sockets) ReadTable(ctx context.Context, visit func([]Record) error) error {
	return ReadKernelTable(ctx, visit)
}

// ReadKernelTable is ReadTable for the network namespace of the calling thread.
func ReadKernelTable(ctx context.Context, visit func([]Record) error) error {
	table, err := os.Open("/proc/thread-self/net/ip_vs_conn_sync")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The file exists only while ip_vs is loaded.
	}
	if err != nil {
		return err
	}
	return errors.Join(ReadTable(ctx, table, visit), table.Close())
}
