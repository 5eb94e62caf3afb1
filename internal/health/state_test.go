package health

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

var schedule = Schedule{
	Interval: 2 * time.Second, Timeout: time.Second, RetryInterval: 500 * time.Millisecond,
	FailureThreshold: 3, SuccessThreshold: 2,
}

func TestStep(t *testing.T) {
	type step struct {
		Status Status
		Delay  time.Duration
	}
	const interval, retry = 2 * time.Second, 500 * time.Millisecond
	cases := map[string]struct {
		from    Status
		results []Result
		want    []step
	}{
		"an unknown server comes up after successThreshold successes": {
			results: []Result{Success, Success, Success},
			want:    []step{{Unknown, interval}, {Up, interval}, {Up, interval}},
		},
		"an unknown server goes down after failureThreshold failures": {
			results: []Result{Failure, Failure, Failure, Failure},
			want:    []step{{Unknown, retry}, {Unknown, retry}, {Down, interval}, {Down, interval}},
		},
		"a server that is up is retried soon after a failure": {
			from:    Up,
			results: []Result{Failure, Success, Failure, Failure, Failure},
			want:    []step{{Up, retry}, {Up, interval}, {Up, retry}, {Up, retry}, {Down, interval}},
		},
		"a server that is down is probed at the interval and a failure resets its count": {
			from:    Down,
			results: []Result{Success, Failure, Success, Success},
			want:    []step{{Down, interval}, {Down, interval}, {Down, interval}, {Up, interval}},
		},
		"a success between failures keeps an unknown server unknown": {
			results: []Result{Failure, Failure, Success, Failure, Failure},
			want:    []step{{Unknown, retry}, {Unknown, retry}, {Unknown, interval}, {Unknown, retry}, {Unknown, retry}},
		},
		"an inconclusive attempt does not count": {
			from:    Up,
			results: []Result{Failure, Inconclusive, Failure, Inconclusive, Failure},
			want:    []step{{Up, retry}, {Up, retry}, {Up, retry}, {Up, retry}, {Down, interval}},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			state := State{Status: tc.from}
			var got []step
			for _, result := range tc.results {
				var delay time.Duration
				state, delay = Step(state, result, schedule)
				got = append(got, step{state.Status, delay})
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("statuses and delays (-want +got):\n%s", diff)
			}
		})
	}
}

func schedules() *rapid.Generator[Schedule] {
	return rapid.Custom(func(t *rapid.T) Schedule {
		return Schedule{
			Interval:         time.Duration(rapid.Int64Range(1, 60_000).Draw(t, "interval")) * time.Millisecond,
			Timeout:          time.Duration(rapid.Int64Range(1, 60_000).Draw(t, "timeout")) * time.Millisecond,
			RetryInterval:    time.Duration(rapid.Int64Range(1, 60_000).Draw(t, "retryInterval")) * time.Millisecond,
			FailureThreshold: rapid.IntRange(1, 6).Draw(t, "failureThreshold"),
			SuccessThreshold: rapid.IntRange(1, 6).Draw(t, "successThreshold"),
		}
	})
}

// Each step is compared with the whole history of results, while the schedule changes.
func TestStatusFollowsConsecutiveResults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		current := schedules().Draw(t, "schedule")
		var state State
		failures, successes := 0, 0
		for range rapid.IntRange(1, 60).Draw(t, "attempts") {
			if rapid.IntRange(0, 9).Draw(t, "reschedule") == 0 {
				current = schedules().Draw(t, "schedule")
			}
			result := rapid.SampledFrom([]Result{Success, Failure, Inconclusive}).Draw(t, "result")
			before := state
			state, _ = Step(state, result, current)

			want := before.Status
			switch result {
			case Success:
				successes, failures = successes+1, 0
				if successes >= current.SuccessThreshold {
					want = Up
				}
			case Failure:
				successes, failures = 0, failures+1
				if failures >= current.FailureThreshold {
					want = Down
				}
			case Inconclusive:
				if state != before {
					t.Fatalf("an inconclusive attempt gave %+v, want %+v", state, before)
				}
			}
			if state.Status != want {
				t.Fatalf("after %d successes and %d failures in a row with %+v: %s, want %s",
					successes, failures, current, state.Status, want)
			}
		}
	})
}

// With delay_loop 6, retry 1 and delay_before_retry 3, keepalived 2.2.7 removes a server 3 to 9 s
// after its port starts refusing connections.
func TestDetectionTimeMatchesKeepalived(t *testing.T) {
	classic := Schedule{
		Interval: 6 * time.Second, Timeout: 10 * time.Second, RetryInterval: 3 * time.Second,
		FailureThreshold: 2, SuccessThreshold: 1,
	}
	shortest, longest := time.Hour, time.Duration(0)
	for millisecond := range 6000 {
		died := time.Minute + time.Duration(millisecond)*time.Millisecond
		took := timeToNotice(classic, died)
		shortest, longest = min(shortest, took), max(longest, took)
	}
	if shortest < 3*time.Second || longest > 9*time.Second {
		t.Errorf("removal took %s to %s, want 3s to 9s", shortest, longest)
	}
	if spread := longest - shortest; spread < 5*time.Second {
		t.Errorf("removal took %s to %s, want nearly all of 3s to 9s", shortest, longest)
	}
}

// timeToNotice returns how long after its failure a server is marked Down.
func timeToNotice(s Schedule, died time.Duration) time.Duration {
	var state State
	var now time.Duration
	for {
		result := Success
		if now >= died {
			result = Failure
		}
		var delay time.Duration
		state, delay = Step(state, result, s)
		if state.Status == Down {
			return now - died
		}
		now += delay
	}
}

func TestCountingDoesNotOverflow(t *testing.T) {
	state := State{Status: Up, Successes: maxCount}
	state, _ = Step(state, Success, schedule)
	if state.Successes != maxCount || state.Status != Up {
		t.Errorf("state is %+v", state)
	}
}
