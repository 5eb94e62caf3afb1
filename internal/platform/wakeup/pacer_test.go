package wakeup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// pace runs an operation with each duration in seconds, and returns the pauses in seconds.
func pace(pacer *Pacer, factor int, runs []int) (pauses []int) {
	for _, seconds := range runs {
		took := time.Duration(seconds) * time.Second
		time.Sleep(took)
		pause := pacer.Pause(factor, took)
		time.Sleep(pause)
		pauses = append(pauses, int(pause/time.Second))
	}
	return pauses
}

func TestPacerDiscountsOneStall(t *testing.T) {
	for name, tc := range map[string]struct {
		discountFirst bool
		runs, want    []int
	}{
		"ordinary variation":          {runs: []int{2, 3, 1, 4}, want: []int{200, 300, 100, 400}},
		"one stall":                   {runs: []int{1, 50, 1}, want: []int{100, 200, 100}},
		"an operation becomes slow":   {runs: []int{1, 50, 50}, want: []int{100, 200, 5000}},
		"slow and fast runs in turn":  {runs: []int{1, 50, 1, 50, 1, 50}, want: []int{100, 200, 100, 5000, 100, 5000}},
		"a slow first run":            {runs: []int{50, 1}, want: []int{5000, 100}},
		"a discounted first run":      {discountFirst: true, runs: []int{50, 50}, want: []int{50, 5000}},
		"a stall long after the last": {runs: []int{5, 2, 2, 2, 2, 2, 50}, want: []int{500, 200, 200, 200, 200, 200, 400}},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := pace(&Pacer{DiscountFirst: tc.discountFirst}, 100, tc.runs)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("%s: pauses (-want +got):\n%s", name, diff)
			}
		})
	}
}

func TestPacerKeepsTheShareOfRecurringSlowRuns(t *testing.T) {
	const factor, slow = 9, 100
	for period := 1; period <= 300; period++ {
		synctest.Test(t, func(t *testing.T) {
			var runs []int
			for range 10 {
				runs = append(runs, slow)
				for range period - 1 {
					runs = append(runs, 0)
				}
			}
			pacer, start := &Pacer{DiscountFirst: true}, time.Now()
			for _, run := range runs {
				pace(pacer, factor, []int{run})
				time.Sleep(10 * time.Second) // The loop's own interval.
			}
			// One run is free.
			if elapsed, want := time.Since(start), 9*(factor+1)*slow*time.Second; elapsed < want {
				t.Errorf("with one slow run in %d, ten of them took %v, want at least %v", period, elapsed, want)
			}
		})
	}
}
