// Package removal protects against mass removals. An API server that was restored from a backup,
// or a CRD that was recreated, briefly lists no objects, and a site must not lose its VIPs as a
// result. Guard.Next holds the policy. The caller supplies the clock, the counts and the API
// requests.
package removal

import "time"

const (
	// BatchWindow is how long removals accumulate before they are evaluated. Evaluated one at a
	// time, a mass removal would look like many small ones.
	BatchWindow = time.Second
	// ConfirmDelay is how long a mass removal waits for its confirmation, and the interval between
	// attempts to confirm it.
	ConfirmDelay = 10 * time.Second
	// PoolGracePeriod is how long directors and agents keep using a deleted pool, so that an accidental
	// kubectl delete can be undone without an outage.
	PoolGracePeriod = 30 * time.Second
)

// Action is the caller's next step for its pending removals.
type Action int

const (
	// Wait means that nothing may be removed yet.
	Wait Action = iota
	// Confirm means that the caller must list the desired state from the API server, bypassing
	// caches. On success it calls Guard.Confirmed and removes the entries that the list lacks too.
	// On failure it calls Guard.ConfirmFailed and removes nothing.
	Confirm
	// Remove means that all pending removals may proceed.
	Remove
)

// Guard decides when a batch of removals may proceed. The zero value is ready to use. A Guard is
// not safe for concurrent use.
type Guard struct {
	// Strict adds three rules:
	//   - Until one confirmation has succeeded, even a small removal needs one.
	//   - A batch that needs confirmation still needs it after it has shrunk.
	//   - An empty batch also waits for BatchWindow.
	Strict bool

	// trusted is set by the first successful confirmation.
	trusted bool
	batch   batch
}

// batch is the state of the pending removals. It is zero while there are none.
type batch struct {
	evaluateAt, confirmAt time.Time
	// latched is set once a strict Guard has required confirmation.
	latched bool
}

// IsMass reports whether a removal affects more than half of the entries.
func IsMass(removing, total int) bool { return 2*removing > total }

// Next returns the next step when the caller would remove that many of its total entries. The
// first call starts a batch, and Remove or Confirmed ends it. With Wait, the duration is the time
// until the next call is due; an earlier call is harmless.
func (g *Guard) Next(now time.Time, removing, total int) (Action, time.Duration) {
	if removing == 0 && !g.Strict {
		g.batch = batch{}
		return Remove, 0
	}
	if !g.Pending() {
		g.batch = batch{evaluateAt: now.Add(BatchWindow), confirmAt: now.Add(BatchWindow + ConfirmDelay)}
	}
	if now.Before(g.batch.evaluateAt) {
		return Wait, g.batch.evaluateAt.Sub(now)
	}
	if !g.batch.latched {
		if first := g.Strict && !g.trusted && removing > 0; !first && !IsMass(removing, total) {
			g.batch = batch{}
			return Remove, 0
		}
		if g.Strict {
			g.batch.latched, g.batch.confirmAt = true, now.Add(ConfirmDelay)
		}
	}
	if now.Before(g.batch.confirmAt) {
		return Wait, g.batch.confirmAt.Sub(now)
	}
	return Confirm, 0
}

// Pending reports whether a batch has started and not ended.
func (g *Guard) Pending() bool { return !g.batch.evaluateAt.IsZero() }

// Confirmed ends the batch after a successful list.
func (g *Guard) Confirmed() { g.trusted, g.batch = true, batch{} }

// ConfirmFailed postpones the next confirmation by ConfirmDelay.
func (g *Guard) ConfirmFailed(now time.Time) { g.batch.confirmAt = now.Add(ConfirmDelay) }
