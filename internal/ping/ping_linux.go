// Package ping sends ICMP echo requests. A switch that suppresses ARP answers for a dead host, but only
// the host itself answers these. Start with Probe.
package ping

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/datagram"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// A probe sends several requests, within the 100 ms of an ARP probe.
	attempts        = 3
	attemptInterval = 30 * time.Millisecond
	// bufferBytes holds one reply from each of several thousand hosts, or the requests that wait for
	// the neighbor lookups of dead ones.
	bufferBytes = 4 << 20
	// maxReplies keeps a read finite during a flood.
	maxReplies = 1 << 14
	// identifier is constant, so that each host needs only one conntrack entry.
	identifier = 0x4c56
)

// Sockets opens its raw sockets on first use, in the network namespace of the calling thread. Replies wait
// in them, and do not wake the process. The zero value is ready. It is not safe for concurrent use.
type Sockets struct {
	open     map[route]*socket
	sequence uint16
}

type socket struct {
	fd    int
	drops datagram.DropCounter
}

type route struct {
	is4   bool
	index int
}

// Send sends a request without blocking. index is the outgoing interface, or 0 for that of the route.
func (s *Sockets) Send(to netip.Addr, index int) error {
	fd, err := s.socket(route{to.Is4(), index})
	if err != nil {
		return err
	}
	s.sequence++
	request := icmp.Message{Type: ipv6.ICMPTypeEchoRequest, Body: &icmp.Echo{ID: identifier, Seq: int(s.sequence)}}
	if to.Is4() {
		request.Type = ipv4.ICMPTypeEcho
	}
	packet, err := request.Marshal(nil)
	if err != nil {
		return err
	}
	return datagram.Send(fd, packet, netip.AddrPortFrom(to, 0))
}

func (s *Sockets) socket(r route) (int, error) {
	if open, found := s.open[r]; found {
		return open.fd, nil
	}
	domain, protocol := unix.AF_INET6, unix.IPPROTO_ICMPV6
	if r.is4 {
		domain, protocol = unix.AF_INET, unix.IPPROTO_ICMP
	}
	fd, err := unix.Socket(domain, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return 0, err
	}
	datagram.SetBuffers(fd, bufferBytes)
	if err := errors.Join(acceptOnlyReplies(fd, r.is4), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, r.index)); err != nil {
		return 0, errors.Join(err, unix.Close(fd))
	}
	drain(fd, func(netip.Addr) {}) // A switch's neighbor advertisement may have preceded the filter.
	if s.open == nil {
		s.open = map[route]*socket{}
	}
	s.open[r] = &socket{fd: fd}
	return fd, nil
}

// acceptOnlyReplies sets a filter, in which each bit blocks one ICMP type.
func acceptOnlyReplies(fd int, is4 bool) error {
	if is4 {
		return unix.SetsockoptInt(fd, unix.SOL_RAW, unix.ICMP_FILTER, ^(1 << ipv4.ICMPTypeEchoReply))
	}
	var filter unix.ICMPv6Filter
	for i := range filter.Data {
		filter.Data[i] = math.MaxUint32
	}
	filter.Data[ipv6.ICMPTypeEchoReply/32] &^= 1 << (ipv6.ICMPTypeEchoReply % 32)
	return unix.SetsockoptICMPv6Filter(fd, unix.IPPROTO_ICMPV6, unix.ICMPV6_FILTER, &filter)
}

// Replies calls handle with the source of each reply that has arrived since the last call, and reports whether a
// full socket has dropped others.
func (s *Sockets) Replies(handle func(netip.Addr)) (overflowed bool) {
	for _, open := range s.open {
		drain(open.fd, handle)
		overflowed = open.drops.Rose(open.fd) || overflowed
	}
	return overflowed
}

func drain(fd int, handle func(netip.Addr)) {
	for range maxReplies {
		from, err := datagram.Source(fd)
		if err != nil {
			return
		}
		handle(from)
	}
}

// Close closes the sockets. The next Send opens them again.
func (s *Sockets) Close() {
	for _, open := range s.open {
		_ = unix.Close(open.fd)
	}
	clear(s.open)
}

// Probe reports for each target whether it replies within 90 ms. It omits a target to which no request
// could be sent. index is as for Send.
func Probe(ctx context.Context, index int, targets []netip.Addr) map[netip.Addr]bool {
	var s Sockets
	defer s.Close()
	return ProbeWith(ctx, &s, index, targets)
}

// Sender has the methods of Sockets that a probe needs.
type Sender interface {
	Send(to netip.Addr, index int) error
	Replies(handle func(netip.Addr)) (overflowed bool)
}

// ProbeWith is Probe with the caller's sockets.
func ProbeWith(ctx context.Context, s Sender, index int, targets []netip.Addr) map[netip.Addr]bool {
	replied := map[netip.Addr]bool{}
	for range attempts {
		waiting := false
		for _, target := range targets {
			if !replied[target] && s.Send(target, index) == nil {
				replied[target] = false
				waiting = true
			}
		}
		if !waiting {
			break
		}
		if !wakeup.Sleep(ctx, attemptInterval) {
			return nil
		}
		s.Replies(func(from netip.Addr) {
			if slices.Contains(targets, from) {
				replied[from] = true
			}
		})
	}
	return replied
}
