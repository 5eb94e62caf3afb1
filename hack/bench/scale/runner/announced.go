package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
)

const (
	// takeoverLimit is many times what a takeover takes.
	takeoverLimit = 3 * time.Minute
	// arpLength is the length of an ARP packet for Ethernet and IPv4. Its sender's MAC
	// and address begin at senderMAC and senderIP (RFC 826).
	arpLength, senderMAC, senderIP = 28, 8, 14
	// room is for the frames that come while the others are read.
	room = 64 << 20
	// readLimit is how long a read waits before it is looked whether the time is up.
	readLimit = time.Second
	// listenAfter, with the name of a host behind it, is the step that listens for all other hosts.
	listenAfter = "listen-after-"
)

// announcedAt is when VIPs were announced by their new host, in Unix time.
type announcedAt struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// openListener opens a socket that gets all ARP packets with the times of their arrival.
func openListener() (int, error) {
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(networkOrder(unix.ETH_P_ARP)))
	if err != nil {
		return 0, fmt.Errorf("listening for announcements: %w", err)
	}
	limit := unix.NsecToTimeval(readLimit.Nanoseconds())
	if err := errors.Join(
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, room),
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
		unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit),
	); err != nil {
		return 0, errors.Join(fmt.Errorf("listening for announcements: %w", err), unix.Close(socket))
	}
	return socket, nil
}

// listen is the step of listenFor.
func listen(than string) func(context.Context, int) (any, error) {
	return func(ctx context.Context, count int) (any, error) { return listenFor(ctx, count, than) }
}

// listenFor waits until every VIP was announced by another host than one, and says
// when. The times are the kernel's, so that it does not matter how fast it reads.
func listenFor(ctx context.Context, count int, than string) (any, error) {
	socket, err := openListener()
	if err != nil {
		return nil, err
	}
	defer unix.Close(socket)
	if _, err := fmt.Fprintln(os.Stdout, `"ready"`); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, takeoverLimit)
	defer cancel()
	waiting := map[netip.Addr]bool{}
	for i := range count {
		waiting[plan.VIP(i)] = true
	}
	var at announcedAt
	before := macOf(than)
	for len(waiting) > 0 {
		vip, when, err := hear(ctx, socket, before)
		if err != nil {
			return nil, fmt.Errorf("%d of %d VIPs were not announced: %w", len(waiting), count, err)
		}
		if !waiting[vip] {
			continue
		}
		delete(waiting, vip)
		if at.First == 0 {
			at.First = when
		}
		at.Last = when
	}
	return at, nil
}

// hear returns the sender of the next ARP packet from another MAC address than one, and
// when it came in Unix time.
func hear(ctx context.Context, socket int, than string) (netip.Addr, int64, error) {
	packet, control := make([]byte, 64), make([]byte, 64)
	for {
		n, controlled, _, _, err := unix.Recvmsg(socket, packet, control, 0)
		switch {
		case ctx.Err() != nil:
			return netip.Addr{}, 0, ctx.Err()
		case errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return netip.Addr{}, 0, fmt.Errorf("listening for announcements: %w", err)
		}
		if addr, from, ok := senderOf(packet[:n]); ok && from != than {
			when, err := arrival(control[:controlled])
			return addr, when, err
		}
	}
}

// senderOf reads who sent an ARP packet.
func senderOf(packet []byte) (addr netip.Addr, mac string, ok bool) {
	if len(packet) < arpLength {
		return addr, "", false
	}
	addr, ok = netip.AddrFromSlice(packet[senderIP : senderIP+4])
	return addr, net.HardwareAddr(packet[senderMAC : senderMAC+6]).String(), ok
}

// macOf is a host's MAC address.
func macOf(name string) string {
	for _, host := range plan.Machines() {
		if host.Name == name {
			return host.MAC
		}
	}
	return ""
}

// arrival reads when a packet came, in Unix time.
func arrival(control []byte) (int64, error) {
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil {
		return 0, fmt.Errorf("reading the time of a packet: %w", err)
	}
	for _, message := range messages {
		if message.Header.Level == unix.SOL_SOCKET && message.Header.Type == unix.SCM_TIMESTAMPNS && len(message.Data) >= 16 {
			seconds := int64(binary.NativeEndian.Uint64(message.Data[:8]))
			return seconds*int64(time.Second) + int64(binary.NativeEndian.Uint64(message.Data[8:16])), nil
		}
	}
	return 0, errors.New("a packet has no time")
}

// frames announces every VIP once from a host that serves none, by an ARP request and an
// answer as directors do, and times that.
func frames(ctx context.Context, count int) (any, error) {
	listener, err := startClient(ctx, listenAfter+plan.Director1, count)
	if err != nil {
		return nil, err
	}
	defer listener.end()
	began := time.Now()
	if err := runOn(ctx, plan.Scratch, "announce", count); err != nil {
		return nil, err
	}
	var at announcedAt
	if err := listener.result(&at); err != nil {
		return nil, err
	}
	return relativeTo(began, at), nil
}

func relativeTo(began time.Time, at announcedAt) plan.Announced {
	return plan.Announced{First: time.Unix(0, at.First).Sub(began).Seconds(), Last: time.Unix(0, at.Last).Sub(began).Seconds()}
}

// takeover is the step of cut.
func takeover(active string) func(context.Context, int) (any, error) {
	return func(ctx context.Context, count int) (any, error) { return cut(ctx, count, active) }
}

// cut ends the active director's machine and times the other's announcements from then on.
func cut(ctx context.Context, count int, active string) (any, error) {
	pids, err := hosts.Residents(active)
	if err != nil {
		return nil, err
	}
	listener, err := startClient(ctx, listenAfter+active, count)
	if err != nil {
		return nil, err
	}
	defer listener.end()
	began := time.Now()
	// First its network: the kernel would still close the connections of processes that
	// end.
	if err := errors.Join(hosts.Cut(ctx, active), hosts.Kill(pids, syscall.SIGKILL)); err != nil {
		return nil, err
	}
	var at announcedAt
	if err := listener.result(&at); err != nil {
		return nil, err
	}
	return relativeTo(began, at), nil
}
