package passive

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// A probe sends a second SYN after synTimeout, so that one lost packet ejects no server.
const (
	synAttempts = 2
	synTimeout  = 250 * time.Millisecond
)

var errTimedOut = errors.New("timed out")

// ErrReset is a refusal by a TCP reset, as from a closed port. A firewall's ICMP error also yields
// ECONNREFUSED, but not this error.
var ErrReset = fmt.Errorf("%w", unix.ECONNREFUSED)

// Probe returns nil if a server answers a SYN within half a second. It resets the connection
// instead of completing the handshake, so the server's program neither logs it nor counts it against
// this node. The kernel measures the timeout, so a pause of this process cannot fail a probe. An
// error that wraps health.ErrInconclusive is local.
func Probe(server netip.AddrPort) error { return ProbeWithin(server, synAttempts*synTimeout) }

// ProbeWithin is Probe with another timeout.
func ProbeWithin(server netip.AddrPort, timeout time.Duration) error {
	var sockets []unix.PollFd
	defer func() {
		for _, socket := range sockets {
			_ = unix.Close(int(socket.Fd))
		}
	}()
	for range synAttempts {
		fd, err := sendSYN(server)
		if err != nil {
			return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
		}
		sockets = append(sockets, unix.PollFd{Fd: int32(fd), Events: unix.POLLOUT})
		if err := awaitReply(sockets, timeout/synAttempts); !errors.Is(err, errTimedOut) {
			return err
		}
	}
	return errTimedOut
}

func sendSYN(server netip.AddrPort) (int, error) {
	domain := unix.AF_INET6
	to := unix.Sockaddr(&unix.SockaddrInet6{Addr: server.Addr().As16(), Port: int(server.Port())})
	if server.Addr().Is4() {
		domain = unix.AF_INET
		to = &unix.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())}
	}
	fd, err := unix.Socket(domain, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	err = health.KeepHalfOpen(fd)
	if err == nil {
		err = unix.Connect(fd, to)
	}
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return 0, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

func receivedSegment(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.Segs_in > 0
}

// awaitReply returns the result of the first socket that gets one within the limit.
func awaitReply(sockets []unix.PollFd, limit time.Duration) error {
	// ppoll reduces the timeout by the time that has passed.
	timeout, err := unix.NsecToTimespec(limit.Nanoseconds()), error(unix.EINTR)
	for errors.Is(err, unix.EINTR) {
		_, err = unix.Ppoll(sockets, &timeout, nil)
	}
	i := slices.IndexFunc(sockets, func(socket unix.PollFd) bool { return socket.Revents != 0 })
	if err == nil && i < 0 {
		return errTimedOut
	}
	var code int
	if err == nil {
		code, err = unix.GetsockoptInt(int(sockets[i].Fd), unix.SOL_SOCKET, unix.SO_ERROR)
	}
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case unix.Errno(code) == unix.ECONNREFUSED && receivedSegment(int(sockets[i].Fd)):
		return ErrReset
	case code != 0:
		return unix.Errno(code)
	default:
		return nil
	}
}
