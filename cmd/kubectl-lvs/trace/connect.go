package trace

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

const (
	// connectTimeout allows for two retransmitted SYNs, and for an ARP failure.
	connectTimeout = 4 * time.Second
	// lingerTime lets the last ACK and the FIN reach the server before the capture ends.
	lingerTime = 500 * time.Millisecond
	// windowsRefused is WSAECONNREFUSED, which is not syscall.ECONNREFUSED.
	windowsRefused = syscall.Errno(10061)
)

// attempt is the result of this machine's connection.
type attempt struct {
	connected, refused bool
	// failure is text such as "i/o timeout".
	failure string
}

// wasRefused and wasAnswered are false for a nil attempt.
func (a *attempt) wasRefused() bool { return a != nil && a.refused }

func (a *attempt) wasAnswered() bool {
	if a == nil {
		return false
	}
	return a.connected || a.refused
}

// sourceFor returns this machine's address for a destination, or the zero Addr without a route. It sends nothing.
func sourceFor(to netip.AddrPort) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
}

func hasRoute(to netip.AddrPort) bool { return sourceFor(to).IsValid() }

// unusedPort chooses the connection's port in advance, because the nodes filter on it.
func unusedPort(ctx context.Context) (uint16, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("choosing a local port: %w", err)
	}
	return listener.Addr().(*net.TCPAddr).AddrPort().Port(), listener.Close()
}

// connect opens and closes a connection. It returns an error only if it cannot use the port.
func connect(ctx context.Context, port uint16, to netip.AddrPort) (*attempt, error) {
	dialer := net.Dialer{Timeout: connectTimeout, LocalAddr: &net.TCPAddr{Port: int(port)}}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if err == nil {
		_ = conn.Close()
		sleep(ctx, lingerTime)
		return &attempt{connected: true}, nil
	}
	call, failedCall := errors.AsType[*os.SyscallError](err)
	switch {
	case !failedCall:
		return &attempt{failure: fmt.Sprint("no reply within ", connectTimeout)}, nil
	case call.Syscall == "bind":
		return nil, fmt.Errorf("%w; try again", err)
	default:
		refused := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windowsRefused)
		return &attempt{refused: refused, failure: call.Err.Error()}, nil
	}
}
