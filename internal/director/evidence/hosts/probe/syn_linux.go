package probe

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
)

// deliveryTimeout is for one round trip within a site.
const deliveryTimeout = 200 * time.Millisecond

// The dynamic ports of RFC 6335.
const (
	firstDynamicPort = 49152
	dynamicPorts     = 16384
)

type socketOption struct{ level, name, value int }

// connect sends a SYN. It returns the error that the reply causes, and 0 in all other cases.
func connect(to netip.AddrPort, option socketOption) unix.Errno {
	fd, err := open(unix.SOCK_STREAM, to, option)
	if err != nil {
		return 0
	}
	defer func() { _ = unix.Close(fd) }()
	_, failure := await(fd, unix.POLLOUT)
	return failure
}

// connectToNextHop is connect for a delivery address. The SYN has a hop limit of 1, and takes the
// route that IPVS takes: the result of a lookup without a source address.
func connectToNextHop(to netip.AddrPort) unix.Errno {
	if to.Addr().Is6() {
		return connect(to, socketOption{unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, 1})
	}
	// With IPv4, a TCP socket repeats the lookup with the source that the first one has selected
	// (ip_route_connect), and so follows source-based rules.
	fd, err := open(unix.SOCK_RAW, to, socketOption{unix.IPPROTO_IP, unix.IP_TTL, 1}, socketOption{unix.IPPROTO_IP, unix.IP_RECVERR, 1})
	if err != nil {
		return 0
	}
	defer func() { _ = unix.Close(fd) }()
	// Until it was connected, the socket received a copy of each TCP packet and ICMP error of the node.
	discardQueued(fd)
	if sendWithoutSource(fd, to) != nil {
		return 0
	}
	received, failure := await(fd, unix.POLLIN)
	if received {
		return unix.ECONNREFUSED // No host has a delivery address, so only a reset comes from one.
	}
	return failure
}

// open returns a socket for TCP that is connected or connecting.
func open(socketType int, to netip.AddrPort, options ...socketOption) (int, error) {
	domain := unix.AF_INET6
	var address unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		domain = unix.AF_INET
		address = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	fd, err := unix.Socket(domain, socketType|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	if err != nil {
		return 0, err
	}
	for _, option := range options {
		err = errors.Join(err, unix.SetsockoptInt(fd, option.level, option.name, option.value))
	}
	if err == nil {
		err = unix.Connect(fd, address)
	}
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return 0, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

func discardQueued(fd int) {
	for _, queue := range []int{unix.MSG_ERRQUEUE, 0} {
		var err error
		for err == nil {
			_, _, err = unix.Recvfrom(fd, nil, queue)
		}
	}
}

// sendWithoutSource sends a SYN on a connected raw IPv4 socket.
func sendWithoutSource(fd int, to netip.AddrPort) error {
	name, err := unix.Getsockname(fd)
	if err != nil {
		return err
	}
	source := netip.AddrFrom4(name.(*unix.SockaddrInet4).Addr)
	from := netip.AddrPortFrom(source, firstDynamicPort+rand.N[uint16](dynamicPorts))
	// An empty IP_PKTINFO removes the socket's source address from the route lookup.
	return unix.Sendmsg(fd, vipprobe.SYN(from, to), unix.PktInfo4(&unix.Inet4Pktinfo{}), nil, 0)
}

// await waits at most deliveryTimeout for a poll event, and returns the socket's pending error.
func await(fd int, event int16) (occurred bool, failure unix.Errno) {
	sockets := []unix.PollFd{{Fd: int32(fd), Events: event}}
	timeout := unix.NsecToTimespec(deliveryTimeout.Nanoseconds())
	for err := error(unix.EINTR); errors.Is(err, unix.EINTR); {
		_, err = unix.Ppoll(sockets, &timeout, nil)
	}
	// An ICMP error that arrives during connect does not wake the poll, but is reported here.
	code, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	return sockets[0].Revents&event != 0, unix.Errno(code)
}
