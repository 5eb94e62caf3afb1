package vipprobe

import "time"

const (
	// A Status flips after flipThreshold consecutive conflicting observations that span at least
	// minFlipDuration. Three lost packets within a second do not indicate a firewall.
	flipThreshold   = 3
	minFlipDuration = 2 * time.Second
)

// Status is the debounced reachability of one service on one director. It changes only after
// several consecutive conflicting observations, so alternating or inconclusive ones do not make it
// flap. The zero Status is Inconclusive.
type Status struct {
	// Current is Inconclusive until there is enough evidence.
	Current Observation
	// Since is the time of the observation that set Current.
	Since time.Time

	// conflicting counts the consecutive observations since firstConflict that differ from Current.
	conflicting   int
	firstConflict time.Time
}

// Next returns the Status after another observation. Observations may come from several probers and
// from counters, and count even if they are out of order.
func (v Status) Next(observation Observation, at time.Time) Status {
	if observation == Inconclusive {
		return v
	}
	// One reply proves that the service is reachable. One missing reply proves nothing.
	if observation == v.Current || (v.Current == Inconclusive && observation == Accepting) {
		if v.Current != observation {
			v.Current, v.Since = observation, at
		}
		v.conflicting = 0
		return v
	}
	if v.conflicting == 0 {
		v.firstConflict = at
	}
	v.conflicting++
	if v.conflicting < flipThreshold || at.Sub(v.firstConflict) < minFlipDuration {
		return v
	}
	return Status{Current: observation, Since: at}
}
