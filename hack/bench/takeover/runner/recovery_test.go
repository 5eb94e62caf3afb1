package main

import (
	"errors"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

func TestRecovered(t *testing.T) {
	at := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	second := func(s float64) time.Time { return at.Add(time.Duration(s * float64(time.Second))) }
	// requests returns one result per 20 ms until now. Those that start in [from, to) have failed.
	requests := func(now, from, to float64) []load.Result {
		var results []load.Result
		for start := at; start.Before(second(now)); start = start.Add(20 * time.Millisecond) {
			r := load.Result{Start: start}
			if !start.Before(second(from)) && start.Before(second(to)) {
				r.Err = errors.New("no answer")
			}
			results = append(results, r)
		}
		return results
	}
	thin := func(results []load.Result) []load.Result {
		return append(results[:0:0], results[len(results)-60:len(results)-50]...)
	}
	for name, tc := range map[string]struct {
		event   plan.Event
		now     float64
		moved   float64 // Negative if the VIP has not moved since the event.
		results []load.Result
		want    bool
	}{
		"moved and no recent failures":       {event: plan.NodeCrash, now: 4, moved: 1, results: requests(4, 0.1, 1), want: true},
		"moved too recently":                 {event: plan.NodeCrash, now: 4, moved: 1.2, results: requests(4, 0.1, 1)},
		"never moved":                        {event: plan.NodeCrash, now: 9, moved: -3, results: requests(9, 0.1, 1)},
		"moved without failures":             {event: plan.GracefulStop, now: 4, moved: 0.2, results: requests(4, 0, 0), want: true},
		"recent failures":                    {event: plan.NodeCrash, now: 5, moved: 1, results: requests(5, 4.8, 4.9)},
		"starved client":                     {event: plan.NodeCrash, now: 4, moved: 1, results: thin(requests(4, 0.1, 1))},
		"real server removed":                {event: plan.BackendRST, now: 10, moved: -3, results: requests(10, 0.1, 7), want: true},
		"real server still in use":           {event: plan.BackendRST, now: 9, moved: -3, results: requests(9, 0.1, 7)},
		"real server failure without effect": {event: plan.BackendBlackhole, now: 9, moved: 1, results: requests(9, 0, 0)},
	} {
		t.Run(name, func(t *testing.T) {
			if got := recovered(tc.event, at, second(tc.now), tc.results, second(tc.moved)); got != tc.want {
				t.Errorf("recovered() = %t, want %t", got, tc.want)
			}
		})
	}
}
