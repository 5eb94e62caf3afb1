package tunnels

import (
	"cmp"
	"time"
)

const (
	// maxMisses is the number of consecutive unanswered probes that count as silence.
	maxMisses = 3
	// The time between two probes is retryInterval until then, and silentInterval while the silence can take the
	// node out of service. Otherwise it is routineInterval.
	retryInterval, silentInterval, routineInterval = time.Second, 5 * time.Second, 30 * time.Second
	// minFailure is how long clients must keep trying in vain. It gives a working node time to complete a handshake.
	minFailure = 5 * time.Second
	// proofTTL is how long a handshake outweighs silent probes. It spans a night in which only scanners connect.
	proofTTL = 24 * time.Hour
	// firstTrial is the time without attempts after which the node gets clients again. It doubles up to maxDoublings
	// times, because each trial of a broken tunnel fails some requests.
	firstTrial   = 10 * time.Minute
	maxDoublings = 7
)

// history is the evidence on one tunnel since it last answered a probe.
type history struct {
	probedAt time.Time
	misses   int
	// silentSince is the end of the first unanswered probe or of the node's latest outage, or zero.
	silentSince time.Time
	// provenAt is the latest handshake during the silence. It shows that only the probes are lost.
	provenAt time.Time
	// firstAttempt and lastAttempt span the unanswered SYNs of clients since the last trial.
	firstAttempt, lastAttempt time.Time
	// trials counts how often the node has got clients again without having shown that it works.
	trials int
}

func (h *history) addProbe(answered bool, now time.Time) {
	if answered {
		*h = history{probedAt: now}
		return
	}
	h.probedAt = now
	h.misses++
	h.silentSince = cmp.Or(h.silentSince, now)
}

// addCompletion and addAttempt ignore what precedes the silence, because the tunnel may have changed since.
func (h *history) addCompletion(at time.Time) {
	if h.follows(at) && at.After(h.provenAt) {
		h.provenAt = at
		h.trials = 0
		h.firstAttempt, h.lastAttempt = time.Time{}, time.Time{}
	}
}

func (h *history) addAttempt(at time.Time) {
	if h.follows(at) && !h.proven(at) && at.After(h.lastAttempt) {
		h.firstAttempt = cmp.Or(h.firstAttempt, at)
		h.lastAttempt = at
	}
}

// addOutage discards the attempts that fail because the node is down. They would delay its return.
func (h *history) addOutage(now time.Time) {
	if h.misses > 0 && !h.broken() {
		h.silentSince = now
		h.firstAttempt, h.lastAttempt = time.Time{}, time.Time{}
	}
}

func (h *history) follows(at time.Time) bool { return h.misses > 0 && !at.Before(h.silentSince) }

func (h *history) proven(now time.Time) bool { return now.Sub(h.provenAt) < proofTTL }

func (h *history) broken() bool {
	return h.misses >= maxMisses && h.lastAttempt.Sub(h.firstAttempt) >= minFailure
}

// startTrialIfDue forgets the failed attempts. A node whose probes are lost has no other way to return.
func (h *history) startTrialIfDue(now time.Time) {
	if h.broken() && now.Sub(h.lastAttempt) >= firstTrial<<min(h.trials, maxDoublings) {
		h.firstAttempt, h.lastAttempt = time.Time{}, time.Time{}
		h.trials++
	}
}

func (h *history) probeDue(now time.Time) bool {
	interval := routineInterval
	switch {
	case h.misses == 0:
	case h.misses < maxMisses:
		interval = retryInterval
	case !h.proven(now):
		interval = silentInterval
	}
	return now.Sub(h.probedAt) >= interval
}
