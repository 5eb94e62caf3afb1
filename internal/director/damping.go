package director

import (
	"context"
	"strconv"
)

// processExists reports whether the director process of a node exists, stalled or not. Without
// gossip the result is false, so no takeover is delayed.
func (g *gossiping) processExists(ctx context.Context, node string) bool {
	g.mu.Lock()
	running := g.running
	g.mu.Unlock()
	return running != nil && running.ProcessExists(ctx, node)
}

// reportDamping publishes that election.Damping has started or ended for the group.
func (g *group) reportDamping(damped bool) {
	cfg, pool := &g.s.d.cfg, g.s.name
	cfg.Metrics.damping(pool, strconv.Itoa(g.number), damped)
	if damped {
		cfg.Log.Warn("Delaying takeovers from a live holder: this director lost the Lease repeatedly. Check its CPU and the API server's latency",
			"pool", pool, "group", g.number)
		return
	}
	cfg.Log.Info("No longer delaying takeovers", "pool", pool, "group", g.number)
}
