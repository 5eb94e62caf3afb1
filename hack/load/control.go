package load

import (
	"fmt"
	"math"
	"time"
)

// Control is a second series of requests that reaches the same servers at the same time without
// the load balancer under test. It shows when the nodes themselves were too busy to answer.
type Control struct {
	Results []Result
	// Interval is the time between two requests on one path.
	Interval time.Duration
}

// Limits bounds the loss that a Control does not explain.
type Limits struct {
	// Late is how long a request may wait while the control is healthy before it counts as lost.
	Late time.Duration
	// Share is the largest fraction of requests that may be lost.
	Share float64
	// Gap is the longest time for which one address may not answer.
	Gap time.Duration
}

// Comparison is the result of Compare.
type Comparison struct {
	// Requests counts all requests, and Conclusive those during which the control was healthy.
	Requests, Conclusive int
	// Excused counts the failed or late requests that the control explains, and Lost the others.
	Excused, Lost int
	// Gap is the longest wait of a lost request, or the longest run of them at one address.
	Gap time.Duration
}

// String formats the comparison for a test's log.
func (c Comparison) String() string {
	return fmt.Sprintf("%d requests, %d while the control was healthy; %d lost or late, and %d more while the control was slow too; longest gap %s",
		c.Requests, c.Conclusive, c.Lost, c.Excused, c.Gap.Round(time.Millisecond))
}

// Compare evaluates the results of one or more addresses against a control. A failed request is
// excused if the control was slow at some time during it. For an answered request, only the time
// in which the control was healthy counts as waiting.
//
// Compare returns an error if a limit is exceeded, or if the control was slow so often that
// less than a quarter of the requests are conclusive.
func Compare(control Control, limits Limits, addresses ...[]Result) (Comparison, error) {
	var c Comparison
	stalls := control.stalls()
	for _, results := range addresses {
		c.add(sorted(results), stalls, limits.Late)
	}
	allowed := int(math.Ceil(limits.Share * float64(c.Requests)))
	switch {
	case len(control.Results) == 0 || c.Conclusive == 0 || 4*c.Conclusive < c.Requests:
		return c, fmt.Errorf("the run is inconclusive: the control, with %d requests, was healthy during %d of %d requests",
			len(control.Results), c.Conclusive, c.Requests)
	case c.Lost > allowed:
		return c, fmt.Errorf("%d of %d requests were lost or late while the control was healthy, want at most %d", c.Lost, c.Requests, allowed)
	case c.Gap > limits.Gap:
		return c, fmt.Errorf("an address did not answer for %s while the control was healthy, want at most %s", c.Gap, limits.Gap)
	default:
		return c, nil
	}
}

// add counts the sorted results of one address.
func (c *Comparison) add(results []Result, stalls []period, late time.Duration) {
	var firstLost time.Time
	for _, r := range results {
		c.Requests++
		stalled, overlaps := overlap(stalls, period{r.Start, r.Start.Add(r.Took)})
		if !overlaps {
			c.Conclusive++
		}
		waited := r.Took - stalled
		if waited > late || r.Err != nil && !overlaps {
			if firstLost.IsZero() {
				firstLost = r.Start
			}
			between, _ := overlap(stalls, period{firstLost, r.Start})
			c.Lost, c.Gap = c.Lost+1, max(c.Gap, r.Start.Sub(firstLost)-between+waited)
			continue
		}
		firstLost = time.Time{}
		if r.Err != nil || r.Took > late {
			c.Excused++
		}
	}
}

type period struct{ from, to time.Time }

// stalls returns the sorted, disjoint periods in which a control request was failing or slow.
// Each is widened by the interval, because the control only samples.
func (c Control) stalls() []period {
	var all []period
	for _, r := range sorted(c.Results) {
		if r.Err == nil && r.Took <= Timeout/2 {
			continue
		}
		p := period{r.Start.Add(-c.Interval), r.Start.Add(r.Took + c.Interval)}
		switch last := len(all) - 1; {
		case last < 0 || p.from.After(all[last].to):
			all = append(all, p)
		case p.to.After(all[last].to):
			all[last].to = p.to
		}
	}
	return all
}

// overlap returns how much of p the disjoint periods cover, and whether any of them touches it.
func overlap(periods []period, p period) (covered time.Duration, touches bool) {
	for _, q := range periods {
		if common := min(p.to.Sub(p.from), p.to.Sub(q.from), q.to.Sub(p.from), q.to.Sub(q.from)); common >= 0 {
			covered, touches = covered+common, true
		}
	}
	return covered, touches
}
