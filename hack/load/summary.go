package load

import (
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"
)

// Summary aggregates a series of requests.
type Summary struct {
	Requests, Failed int
	// Reset counts the failed requests whose connection was reset.
	Reset int
	// Late counts the answered requests that MaxStall excused.
	Late int
	// Overloaded counts the late requests, and the failed ones that overload may explain.
	Overloaded int
	// PerServer counts the answers of each real server.
	PerServer map[string]int
	// Outage is the longest time from the start of a failed request to the start of the next
	// successful one, or of the last request if none followed.
	Outage time.Duration
	// Failing is like Outage, but spans from the first failure to the end of the last outage. Some
	// requests in that time may have succeeded.
	Failing time.Duration
	// Errors holds up to five distinct error messages.
	Errors []string
}

// Summarize counts results, which may come in any order.
func Summarize(results []Result) Summary {
	results = sorted(results)
	s := Summary{Requests: len(results), PerServer: map[string]int{}}
	reasons := map[string]struct{}{}
	var first, down time.Time
	for _, result := range results {
		if result.Late || result.Overloaded {
			s.Overloaded++
		}
		if result.Err == nil {
			s.PerServer[result.Server]++
			if result.Late {
				s.Late++
			}
			if !down.IsZero() {
				s.Outage, s.Failing = max(s.Outage, result.Start.Sub(down)), result.Start.Sub(first)
			}
			down = time.Time{}
			continue
		}
		s.Failed++
		if errors.Is(result.Err, syscall.ECONNRESET) {
			s.Reset++
		}
		reasons[result.Err.Error()] = struct{}{}
		if down.IsZero() {
			down = result.Start
		}
		if first.IsZero() {
			first = down
		}
	}
	if !down.IsZero() {
		last := results[len(results)-1].Start
		s.Outage, s.Failing = max(s.Outage, last.Sub(down)), last.Sub(first)
	}
	s.Errors = slices.Sorted(maps.Keys(reasons))
	s.Errors = s.Errors[:min(len(s.Errors), 5)]
	return s
}

// sorted returns the results sorted by start time.
func sorted(results []Result) []Result {
	return slices.SortedStableFunc(slices.Values(results), func(a, b Result) int { return a.Start.Compare(b.Start) })
}
