package passive

import (
	"maps"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// A healthy server may not answer probes: it listens only on the VIP, or a firewall or a
// NetworkPolicy admits only clients. A single abandoned handshake would then eject it. So each path
// is also probed now and then while it completes handshakes.

const (
	// verifyInterval is the time between those probes, and reverifyInterval after several have failed.
	verifyInterval, reverifyInterval = time.Minute, 10 * time.Second
	// historyTimeout is how long the result lasts without traffic.
	historyTimeout = time.Hour
	// maxFailures is how many probes in a row a working path must fail to lose its trust, and to be
	// probed less often. A busy node or server fails a few.
	maxFailures = 5
)

// trust is what a failed probe of a path means.
type trust int

const (
	// unverified paths have not been probed while they worked.
	unverified trust = iota
	// verified paths have answered a probe, so a failure is meaningful.
	verified
	// unreachable paths have completed handshakes after a failed probe.
	unreachable
)

type probeResult struct {
	at time.Time
	// failures counts the failed probes since the last one that passed.
	failures int
	trust    trust
}

// probeHistory holds the last result for each path. The zero value is empty, and is safe for
// concurrent use.
type probeHistory struct {
	mu        sync.Mutex
	results   map[netstate.Path]probeResult
	expiredAt time.Time
}

func (h *probeHistory) trust(path netstate.Path) trust {
	h.mu.Lock()
	defer h.mu.Unlock()
	if result, known := h.results[path]; known {
		return result.trust
	}
	return unverified
}

// record stores the result of a probe. A failure leaves the trust unchanged, because the server may
// just have died.
func (h *probeHistory) record(path netstate.Path, passed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	result := probeResult{time.Now(), h.results[path].failures + 1, h.results[path].trust}
	if passed {
		result.trust = verified
		result.failures = 0
	}
	h.storeLocked(path, result)
}

// distrust makes a path that fails its probes unverified, so that its next handshake makes it unreachable.
func (h *probeHistory) distrust(path netstate.Path) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.storeLocked(path, probeResult{at: time.Now(), failures: 1, trust: unverified})
}

// skip postpones the next probe of a path that needs none, because looking up its servers is expensive.
func (h *probeHistory) skip(path netstate.Path) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.storeLocked(path, probeResult{at: time.Now()})
}

func (h *probeHistory) storeLocked(path netstate.Path, result probeResult) {
	if h.results == nil {
		h.results = map[netstate.Path]probeResult{}
	}
	h.results[path] = result
}

// noteCompletion records the time of a path's latest handshake, and reports whether a probe is due.
func (h *probeHistory) noteCompletion(path netstate.Path, at time.Time) (due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	result, known := h.results[path]
	if !known || result.failures == 0 {
		return at.Sub(result.at) >= verifyInterval
	}
	// The last probe failed, and this handshake is older. The server may have died in between, so the handshake
	// does not show that the probe was wrong.
	if !at.After(result.at) {
		return false
	}
	// The path has served a client after it failed a probe. If it has answered probes before, it may only have
	// been busy, so it keeps its trust for several failures.
	if result.trust == unverified || result.failures >= maxFailures {
		result.trust = unreachable
		h.results[path] = result
	}
	return result.failures < maxFailures || at.Sub(result.at) >= reverifyInterval
}

func (h *probeHistory) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(h.expiredAt) >= verifyInterval {
		h.expiredAt = now
		maps.DeleteFunc(h.results, func(_ netstate.Path, r probeResult) bool { return now.Sub(r.at) > historyTimeout })
	}
}
