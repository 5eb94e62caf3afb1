package reachability

import "time"

const (
	// signsToTurn is how many signs in a row turn a verdict over, and turnAfter is how
	// far the first and the last of them are apart at least: three lost packets within
	// a second are no firewall.
	signsToTurn = 3
	turnAfter   = 2 * time.Second
)

// Verdict is what signs over time say about one service on one director. The zero
// Verdict knows nothing. It is a value: Next returns another one.
//
// It does not flap: a verdict stands until several signs in a row contradict it. Signs
// that take turns change nothing, and neither does silence.
type Verdict struct {
	// Says is NoSign until something is known.
	Says Sign
	// Since is the time of the sign that made the verdict.
	Since time.Time

	// against counts the signs in a row that contradict, the first at began.
	against int
	began   time.Time
}

// Next returns the verdict after one more sign. Signs may come from several probers, and
// from counters too. One that is older than those before it still counts.
func (v Verdict) Next(sign Sign, at time.Time) Verdict {
	if sign == NoSign {
		return v
	}
	// One answer proves that the service can be reached. One that is missing proves
	// nothing.
	if sign == v.Says || (v.Says == NoSign && sign == Takes) {
		if v.Says != sign {
			v.Says, v.Since = sign, at
		}
		v.against = 0
		return v
	}
	if v.against == 0 {
		v.began = at
	}
	v.against++
	if v.against < signsToTurn || at.Sub(v.began) < turnAfter {
		return v
	}
	return Verdict{Says: sign, Since: at}
}
