package checks

import (
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// deliveryTimeout is for one round trip on the directors' network.
const deliveryTimeout = 200 * time.Millisecond

// ProbeDelivery is the DeliveryProbe of this process's network namespace.
func ProbeDelivery(to netip.AddrPort, own bool) Delivery {
	if own {
		// The NAT chain that answers probes does not see this node's own connections.
		if (&lasthop.LastHop{Timeout: netns.DefaultTimeout}).Exists() {
			return RulesPresent
		}
		return RulesMissing
	}
	switch connectToNextHop(to) {
	case unix.ECONNREFUSED:
		return RulesPresent
	case unix.EHOSTUNREACH, unix.ENETUNREACH:
		return RulesMissing
	default:
		return Unanswered
	}
}

// connectToNextHop sends a SYN with a hop limit of 1. It returns the error that the reply causes, and
// 0 after a timeout or a local failure.
func connectToNextHop(to netip.AddrPort) unix.Errno {
	domain, level, option := unix.AF_INET6, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS
	var address unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		domain, level, option = unix.AF_INET, unix.IPPROTO_IP, unix.IP_TTL
		address = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	fd, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer func() { _ = unix.Close(fd) }()
	if unix.SetsockoptInt(fd, level, option, 1) != nil {
		return 0
	}
	if err := unix.Connect(fd, address); !errors.Is(err, unix.EINPROGRESS) {
		return 0
	}
	timeout := unix.NsecToTimespec(deliveryTimeout.Nanoseconds())
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		_, err = unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, &timeout, nil)
	}
	// An ICMP error that arrives during connect does not wake the poll, but is reported here.
	code, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	return unix.Errno(code)
}
