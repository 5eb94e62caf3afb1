package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	takeoverTimeout = 3 * time.Minute
	// The length of an ARP packet for Ethernet and IPv4, and the offsets of its sender (RFC 826).
	arpLength, senderMAC, senderIP = 28, 8, 14
	// receiveBuffer holds the packets that arrive faster than they are read.
	receiveBuffer = 64 << 20
)

// takeover returns the step that crashes the active director and times the standby's announcements.
func takeover(active string) step {
	return func(ctx context.Context, count int) (any, error) {
		crash, err := programs.PrepareCrash(ctx, active)
		if err != nil {
			return nil, err
		}
		return timeAnnouncements(ctx, count, active, crash)
	}
}

// bareFrames is the baseline of takeover: a loop announces each VIP once.
func bareFrames(ctx context.Context, count int) (any, error) {
	return timeAnnouncements(ctx, count, network.Director1, func() error {
		return network.Do(plan.Scratch, func() error { return announce(count) })
	})
}

// timeAnnouncements calls trigger, and waits until the client has received an ARP packet for each VIP
// from a host other than previous. It uses the kernel's timestamps, so its own speed does not matter.
func timeAnnouncements(ctx context.Context, count int, previous string, trigger func() error) (plan.Announcements, error) {
	var result plan.Announcements
	var socket int
	if err := network.Do(network.Client, func() (err error) { socket, err = listenARP(); return err }); err != nil {
		return result, fmt.Errorf("opening an ARP socket: %w", err)
	}
	defer unix.Close(socket)
	directors := plan.Directors()
	ignoredMAC := directors[slices.IndexFunc(directors, func(host network.Host) bool { return host.Name == previous })].MAC
	pending := map[netip.Addr]bool{}
	for i := range count {
		pending[plan.VIP(i)] = true
	}
	ctx, cancel := context.WithTimeout(ctx, takeoverTimeout)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	group.Go(trigger)
	group.Go(func() error {
		for len(pending) > 0 {
			vip, arrived, err := receiveARP(ctx, socket, ignoredMAC)
			if err != nil {
				return fmt.Errorf("%d of %d VIPs were not announced: %w", len(pending), count, err)
			}
			if !pending[vip] {
				continue
			}
			result.Last = arrived.Sub(began).Seconds()
			if len(pending) == count {
				result.First = result.Last
			}
			delete(pending, vip)
		}
		return nil
	})
	err := group.Wait()
	return result, err
}

// listenARP opens a socket that receives all ARP packets with their arrival times.
func listenARP() (int, error) {
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(networkOrder(unix.ETH_P_ARP)))
	if err != nil {
		return 0, err
	}
	if err := errors.Join(
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer),
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
		// The timeout lets receiveARP notice that its context is canceled.
		unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}),
	); err != nil {
		return 0, errors.Join(err, unix.Close(socket))
	}
	return socket, nil
}

// receiveARP returns the sender and arrival time of the next ARP packet that is not from ignoredMAC.
func receiveARP(ctx context.Context, socket int, ignoredMAC string) (netip.Addr, time.Time, error) {
	packet, control := make([]byte, 64), make([]byte, 64)
	for {
		n, controlLength, _, _, err := unix.Recvmsg(socket, packet, control, 0)
		switch {
		case ctx.Err() != nil:
			return netip.Addr{}, time.Time{}, ctx.Err()
		case errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return netip.Addr{}, time.Time{}, fmt.Errorf("receiving ARP packets: %w", err)
		}
		if addr, mac, ok := parseSender(packet[:n]); ok && mac != ignoredMAC {
			arrived, err := parseTimestamp(control[:controlLength])
			return addr, arrived, err
		}
	}
}

func parseSender(packet []byte) (addr netip.Addr, mac string, ok bool) {
	if len(packet) < arpLength {
		return addr, "", false
	}
	addr, ok = netip.AddrFromSlice(packet[senderIP : senderIP+4])
	return addr, net.HardwareAddr(packet[senderMAC : senderMAC+6]).String(), ok
}

func parseTimestamp(control []byte) (time.Time, error) {
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return time.Time{}, fmt.Errorf("parsing a packet's timestamp: %w", err)
	}
	for _, message := range messages {
		if message.Header.Level == unix.SOL_SOCKET && message.Header.Type == unix.SCM_TIMESTAMPNS && len(message.Data) >= 16 {
			return time.Unix(int64(binary.NativeEndian.Uint64(message.Data)), int64(binary.NativeEndian.Uint64(message.Data[8:]))), nil
		}
	}
	return time.Time{}, errors.New("a packet has no timestamp")
}
