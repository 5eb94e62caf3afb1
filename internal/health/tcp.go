package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// parseTCP builds a check that passes if the server answers a SYN or, with TLS, completes that handshake.
func parseTCP(check *v1alpha1.HealthCheck) (checkFunc, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
	}
	if config == nil {
		return passFail(checkHalfOpen), nil
	}
	return passFail(func(ctx context.Context, server netip.AddrPort) error {
		conn, err := dial(ctx, server, config)
		if err != nil {
			return err
		}
		_ = conn.Close()
		return nil
	}), nil
}

// checkHalfOpen resets the connection before the server's program can accept it. MySQL and MariaDB count each accepted
// connection without a login as an error, and then block the address, which the node shares with its pods.
func checkHalfOpen(ctx context.Context, server netip.AddrPort) error {
	dialer := net.Dialer{KeepAlive: -1, Control: control(KeepHalfOpen)}
	conn, err := dialer.DialContext(ctx, "tcp", server.String())
	if err != nil {
		return connectError(err)
	}
	_ = conn.Close()
	return nil
}

// control adapts a function that sets the options of a socket to net.Dialer.Control.
func control(set func(fd int) error) func(string, string, syscall.RawConn) error {
	return func(_, _ string, conn syscall.RawConn) error {
		var setErr error
		err := conn.Control(func(fd uintptr) { setErr = set(int(fd)) })
		if err := errors.Join(err, setErr); err != nil {
			return fmt.Errorf("%w: setting socket options: %w", ErrInconclusive, err)
		}
		return nil
	}
}

// interruptWhenDone makes I/O on the connection time out when ctx expires or is canceled.
func interruptWhenDone(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
}

// connectError converts a network error to a message for users.
func connectError(err error) error {
	var errno syscall.Errno
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return errTimedOut
	case !errors.As(err, &errno):
		return err
	}
	switch errno {
	case syscall.ECONNREFUSED:
		return failed("connection refused")
	case syscall.ETIMEDOUT:
		return failed("timed out")
	case syscall.ECONNRESET:
		return failed("connection reset")
	case syscall.EHOSTUNREACH, syscall.EHOSTDOWN:
		return failed("host unreachable")
	case syscall.ENETUNREACH:
		return failed("network unreachable")
	case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL:
		// A local resource is exhausted. Every probe fails then, and marking all servers down would
		// turn the shortage into an outage.
		return fmt.Errorf("%w: %w", ErrInconclusive, errno)
	default:
		return errno
	}
}
