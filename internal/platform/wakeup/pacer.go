package wakeup

import "time"

// Pacer limits the share of time that a repeated operation takes, by a pause that is a multiple of its duration.
//
// If the process stalls during one run, that multiple could suspend the operation for many minutes. A run that takes
// much longer than the recent ones is therefore discounted, and only the next slow run counts in full. An operation
// that has really become slow exceeds its share by that one run.
//
// The zero value is ready to use. A Pacer is not safe for concurrent use.
type Pacer struct {
	// DiscountFirst also discounts the first run, which has nothing to be compared with. It suits a loop that has a
	// minimum interval of its own, and in which a late run does more harm than an additional one.
	DiscountFirst bool
	// Steady means that the operation has about the same work in each run. A slow run is then compared only with the
	// previous one, so that recurring stalls are all discounted.
	Steady bool

	// reference is the duration of a recent slow run. Faster runs replace it only as expiry approaches, because an
	// operation that alternates between slow and fast runs would otherwise be discounted each time.
	reference time.Duration
	expiry    time.Time
}

// Pause records a run that has just ended, and returns factor times its discounted duration, but at least took.
func (p *Pacer) Pause(factor int, took time.Duration) time.Duration {
	counted := took
	if p.DiscountFirst || !p.expiry.IsZero() {
		counted = min(took, 2*p.reference) // Ordinary variation counts in full.
	}
	// After twice the full pause, the share has room for another discounted run.
	if expiry := time.Now().Add(2 * time.Duration(factor) * took); p.Steady || expiry.After(p.expiry) {
		p.reference, p.expiry = took, expiry
	}
	return max(took, time.Duration(factor)*counted)
}
