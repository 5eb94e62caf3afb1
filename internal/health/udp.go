package health

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// unreachableTimeout exceeds the 3 s for which Linux retries ARP and NDP by default.
const unreachableTimeout = 4 * time.Second

// MinTimeout returns the shortest timeout with which a check can tell a silent server from a dead host.
// It is 0 for a check that need not do so.
func MinTimeout(check *v1alpha1.HealthCheck) time.Duration {
	if spec := check.UDP; spec != nil && spec.Reply == v1alpha1.UDPReplyOptional && failsUnreachable(spec) {
		return unreachableTimeout
	}
	return 0
}

func failsUnreachable(spec *v1alpha1.UDPCheck) bool {
	return spec.OnUnreachable != v1alpha1.OnUnreachableIgnore
}

// parseUDP builds a check that sends one datagram.
func parseUDP(check *v1alpha1.HealthCheck) (checkFunc, error) {
	spec := check.UDP
	if spec == nil {
		spec = &v1alpha1.UDPCheck{}
	}
	payload, err := parseHex(spec.Payload)
	if err != nil {
		return nil, fmt.Errorf("udp.payload: %w", err)
	}
	prefix, err := parseHex(spec.ReplyBegins)
	if err != nil {
		return nil, fmt.Errorf("udp.replyBegins: %w", err)
	}
	var dialer net.Dialer
	if failsUnreachable(spec) {
		dialer.Control = reportUnreachable
	}
	return passFail(func(ctx context.Context, server netip.AddrPort) error {
		err := exchange(ctx, &dialer, server, payload, func(reply []byte) (bool, error) {
			if !bytes.HasPrefix(reply, prefix) {
				return true, fmt.Errorf("reply starts with %x, expected %x", reply[:min(len(reply), len(prefix))], prefix)
			}
			return true, nil
		})
		// A server such as syslog never replies, so silence is all that a healthy one can show. A closed port
		// still fails, because its ICMP error ends the read before the timeout.
		if spec.Reply == v1alpha1.UDPReplyOptional && (errors.Is(err, errTimedOut) || errors.Is(err, context.DeadlineExceeded)) {
			return nil
		}
		return err
	}), nil
}

func parseHex(text string) ([]byte, error) {
	return hex.DecodeString(strings.ReplaceAll(text, " ", ""))
}

// exchange sends a datagram, and returns validate's error for the first reply that it recognizes.
func exchange(
	ctx context.Context, dialer *net.Dialer, server netip.AddrPort, datagram []byte, validate func([]byte) (recognized bool, err error),
) error {
	conn, err := dialer.DialContext(ctx, "udp", server.String())
	if err != nil {
		return connectError(err)
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(deadline)
	}
	if _, err := conn.Write(datagram); err != nil {
		return connectError(err)
	}
	reply := make([]byte, maxDatagramBytes)
	for {
		n, err := conn.Read(reply)
		if errors.Is(err, net.ErrClosed) && ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return connectError(err)
		}
		if recognized, err := validate(reply[:n]); recognized {
			return err
		}
	}
}

// maxDatagramBytes limits how much of a datagram is read.
const maxDatagramBytes = 4 << 10
