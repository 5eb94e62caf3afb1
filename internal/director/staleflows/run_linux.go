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
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// settleTime lets a change of the kernel show in the state that Run is given.
	settleTime = 300 * time.Millisecond
	// maxQueued messages wait for it. That suffices for a million flows.
	maxQueued = 1024
	// portsFile has the number of consecutive ports on which the daemon listens.
	portsFile = "/proc/sys/net/ipv4/vs/sync_ports"
)

// Run corrects the messages for a running daemon in this process's network namespace, until ctx ends or a socket
// fails. source is the daemon's own address, and kernel returns the last observed state of a VIP.
func Run(ctx context.Context, daemon ipvs.SyncDaemon, source netip.Addr, kernel func(netstate.Key) netstate.State) error {
	daemon = daemon.WithDefaults()
	text, _ := os.ReadFile(portsFile) // The default is one port.
	ports, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	group, ctx := errgroup.WithContext(ctx)
	for i := range uint16(max(ports, 1)) {
		l := listener{id: daemon.ID, source: source, kernel: kernel, queue: make(chan []flow, maxQueued)}
		l.group = netip.AddrPortFrom(daemon.Group, daemon.Port+i)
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
	queue  chan []flow
	kernel func(netstate.Key) netstate.State
}

// open binds to the group and the device, like the daemon, so that the guard filters the senders. Package net would
// bind to all addresses. With a TTL of 0, messages do not leave this node.
func (l *listener) open(device string) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), "sync")
	defer func() { _ = file.Close() }()
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.BindToDevice(fd, device),
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_TTL, 0),
		unix.SetsockoptInet4Addr(fd, unix.IPPROTO_IP, unix.IP_MULTICAST_IF, l.source.As4()),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: l.group.Addr().As4(), Port: int(l.group.Port())}),
	)
	if err != nil {
		return err
	}
	conn, err := net.FilePacketConn(file)
	l.conn, _ = conn.(*net.UDPConn)
	return err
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
		if records := udpFlows(buffer[:n], l.id); len(records) > 0 && from.Addr() != l.source {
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
			if _, err := l.conn.WriteToUDPAddrPort(encode(batch, l.id), l.group); err != nil {
				return fmt.Errorf("sending: %w", err)
			}
		}
	}
	return nil
}
