package lasthop

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// cleaner deletes stale flows in the background. A dump of conntrack takes seconds on a busy node, and must not
// delay the next change of the rules.
type cleaner struct {
	isStale atomic.Pointer[func(flow) bool]

	mu sync.Mutex
	// due means that another dump must begin.
	due, running bool
	failure      error
}

// update starts a cleanup if more flows may be stale, or if the last one failed. It returns that failure.
func (c *cleaner) update(ns int, moreStale bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	failure := c.failure
	c.failure = nil
	c.due = c.due || moreStale || failure != nil
	if c.due && !c.running {
		c.running = true
		go c.run(ns)
	}
	if failure != nil {
		return fmt.Errorf("deleting stale conntrack entries: %w", failure)
	}
	return nil
}

func (c *cleaner) run(ns int) {
	var err error
	for c.next(err) {
		err = deleteFlows(ns, func(f flow) bool { return (*c.isStale.Load())(f) })
	}
}

// next records the result of a dump, and reports whether another one is due.
func (c *cleaner) next(failure error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = failure
	c.running = c.due
	c.due = false
	return c.running
}

// Cleaning reports whether Set has left stale flows that are still being deleted.
func (h *LastHop) Cleaning() bool {
	h.cleaner.mu.Lock()
	defer h.cleaner.mu.Unlock()
	return h.cleaner.running
}
