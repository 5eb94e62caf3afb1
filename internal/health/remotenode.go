package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// responseTTL is how long after its last check a host is remembered, as for a node that briefly has no pod.
// Another node may get its address later.
const responseTTL = time.Hour

// RemoteNodeCheck passes if a host accepts or refuses a TCP connection. A host firewall may drop
// the probes, so failures are inconclusive until the host has responded once. The zero value is
// ready to use.
type RemoteNodeCheck struct {
	// Dial replaces the dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	mu sync.Mutex
	// checkedAt has the time of the last check of each host that has responded.
	checkedAt map[netip.Addr]time.Time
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
	responds := err == nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	hasResponded := c.record(target.Addr, responds)
	if responds {
		return Feedback{}, nil
	}
	err = connectError(err)
	if !hasResponded && !errors.Is(err, ErrInconclusive) {
		return Feedback{}, fmt.Errorf("%w: the node has never responded: %w", ErrInconclusive, err)
	}
	return Feedback{}, err
}

// record notes a check, and reports whether the host has responded to this or an earlier one.
func (c *RemoteNodeCheck) record(host netip.Addr, responds bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	expired := func(_ netip.Addr, checkedAt time.Time) bool { return now.Sub(checkedAt) > responseTTL }
	if expired(host, c.checkedAt[host]) {
		if !responds {
			return false
		}
		maps.DeleteFunc(c.checkedAt, expired)
	}
	if c.checkedAt == nil {
		c.checkedAt = map[netip.Addr]time.Time{}
	}
	c.checkedAt[host] = now
	return true
}
