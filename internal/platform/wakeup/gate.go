package wakeup

import (
	"context"
	"sync"
	"time"
)

// maxGateWait keeps urgent work that never ends from stopping all other work.
const maxGateWait = 3 * time.Second

// Gate makes background work wait for urgent work, because goroutines have no priorities. The zero
// value is open. A nil Gate is always open, and all methods are safe for concurrent use.
type Gate struct {
	mu      sync.Mutex
	holders int
	// opened is closed when the last holder is done.
	opened chan struct{}
}

// Hold closes the gate until release is called, once.
func (g *Gate) Hold() (release func()) {
	if g == nil {
		return func() {}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holders++
	if g.holders == 1 {
		g.opened = make(chan struct{})
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.holders--
		if g.holders == 0 {
			close(g.opened)
		}
	}
}

// Wait returns when the gate is open or ctx ends, and after 3 s at the latest.
func (g *Gate) Wait(ctx context.Context) {
	if g == nil {
		return
	}
	g.mu.Lock()
	held, opened := g.holders > 0, g.opened
	g.mu.Unlock()
	if held {
		select {
		case <-ctx.Done():
		case <-opened:
		case <-time.After(maxGateWait):
		}
	}
}
