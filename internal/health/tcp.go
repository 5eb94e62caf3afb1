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

// parseTCP builds a check that passes if a connection, and with TLS its handshake, succeeds. Like
// keepalived's TCP_CHECK it sends nothing and closes with a FIN. A reset would avoid TIME_WAIT, but
// servers log resets, and some count them against the client.
func parseTCP(check *v1alpha1.HealthCheck) (checkFunc, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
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
