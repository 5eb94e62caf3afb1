package checks

import (
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// deliveryTimeout is for one round trip within a site.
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
	hopLimit := socketOption{unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, 1}
	if to.Addr().Is4() {
		hopLimit = socketOption{unix.IPPROTO_IP, unix.IP_TTL, 1}
	}
	switch connect(to, hopLimit) {
	case unix.ECONNREFUSED:
		return RulesPresent
	case unix.EHOSTUNREACH, unix.ENETUNREACH:
		return RulesMissing
	default:
		return Unanswered
	}
}

// ProbeRemoteDelivery probes the rules of a node behind a router. See netstate.RemoteProbeMSS.
func ProbeRemoteDelivery(to netip.AddrPort) Delivery {
	switch connect(to, socketOption{unix.IPPROTO_TCP, unix.TCP_MAXSEG, netstate.RemoteProbeMSS}) {
	case unix.ENETUNREACH:
		return RulesPresent
	case unix.ECONNREFUSED:
		return RulesMissing
	default:
		return Unanswered
	}
}

type socketOption struct{ level, name, value int }

// connect sends a SYN. It returns the error that the reply causes, and 0 in all other cases.
func connect(to netip.AddrPort, option socketOption) unix.Errno {
	domain := unix.AF_INET6
	var address unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		domain = unix.AF_INET
		address = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	fd, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer func() { _ = unix.Close(fd) }()
	if unix.SetsockoptInt(fd, option.level, option.name, option.value) != nil {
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
