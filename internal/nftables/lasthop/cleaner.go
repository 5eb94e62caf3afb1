package lasthop

import (
	"fmt"
	"reflect"
	"sync"
	"time"
)

const (
	// auditInterval is the least time between two dumps for the same desired state. They find the entries that
	// packets have created during a change of the rules.
	auditInterval = time.Minute
	// auditPause multiplies the duration of a dump to get the time until an audit.
	auditPause = 200
)

// cleaner reconciles conntrack in the background. A dump takes seconds on a busy node, and must not delay the next
// change of the rules.
type cleaner struct {
	mu      sync.Mutex
	desired desiredFlows
	// outdated means that no dump has been requested for desired, and due that a requested one has not begun.
	outdated, due bool
	running       bool
	auditAt       time.Time
	failure       error
}

// expect sets the desired state. Call it before the rules change: a running dump must know a new pod before its
// first flow. rewritten means that the rules may have been missing.
func (c *cleaner) expect(next desiredFlows, rewritten bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if next.inherited == nil {
		next.inherited = c.desired.inherited
	}
	c.outdated = c.outdated || rewritten || !reflect.DeepEqual(c.desired, next)
	c.desired = next
}

// deleter deletes the flows that match. Unless all is set, it may skip those without DNAT.
type deleter func(all bool, match func(flow) bool) error

// reconcile starts a dump if one is needed, and returns the failure of the last one. Call it after the rules have changed.
func (c *cleaner) reconcile(deleteFlows deleter) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	failure := c.failure
	audit := len(c.desired.udp)+len(c.desired.egress.Pods) > 0 && !c.running && time.Now().After(c.auditAt)
	if c.outdated || failure != nil || audit {
		c.due = !c.desired.empty()
	}
	c.outdated = false
	c.failure = nil
	if c.due && !c.running {
		c.running = true
		go c.run(deleteFlows)
	}
	if failure != nil {
		return fmt.Errorf("deleting stale conntrack entries: %w", failure)
	}
	return nil
}

func (c *cleaner) run(deleteFlows deleter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.due {
		c.due = false
		all, start := len(c.desired.udp)+len(c.desired.sources) > 0, time.Now()
		c.mu.Unlock()
		err := deleteFlows(all, c.isStale)
		c.mu.Lock()
		c.failure = err
		c.auditAt = time.Now().Add(max(auditInterval, auditPause*time.Since(start)))
	}
	if c.failure == nil {
		c.desired.inherited = nil
	}
	c.running = false
}

func (c *cleaner) isStale(f flow) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.desired.isStale(f)
}

// Cleaning reports whether Set has left stale flows that are still being deleted.
func (h *LastHop) Cleaning() bool {
	h.cleaner.mu.Lock()
	defer h.cleaner.mu.Unlock()
	return h.cleaner.running
}
