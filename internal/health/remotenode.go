package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// RemoteNodeCheck passes if a host accepts or refuses a TCP connection. A host firewall may drop
// the probes, so failures are inconclusive until the host has responded once. The zero value is
// ready to use.
type RemoteNodeCheck struct {
	// Dial replaces the dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	mu        sync.Mutex
	responded map[netip.Addr]struct{}
}

// Check implements Checker.
func (c *RemoteNodeCheck) Check(ctx context.Context, target Target) (Feedback, error) {
	dial := c.Dial
	if dial == nil {
		dial = (&net.Dialer{KeepAlive: -1}).DialContext
	}
	conn, err := dial(ctx, "tcp", netip.AddrPortFrom(target.Addr, target.Port).String())
	if err == nil {
		_ = conn.Close()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) {
		if c.responded == nil {
			c.responded = map[netip.Addr]struct{}{}
		}
		c.responded[target.Addr] = struct{}{}
		return Feedback{}, nil
	}
	err = connectError(err)
	if _, before := c.responded[target.Addr]; !before && !errors.Is(err, ErrInconclusive) {
		return Feedback{}, fmt.Errorf("%w: the node has never responded: %w", ErrInconclusive, err)
	}
	return Feedback{}, err
}
