package wakeup

import (
	"runtime"
	"testing"
	"time"
)

func TestKernelTimerFollowsTheLatestReset(t *testing.T) {
	timer := NewKernelTimer()
	for _, d := range []time.Duration{20 * time.Millisecond, 0, -time.Second, 5 * time.Millisecond} {
		timer.Reset(time.Hour)
		runtime.GC() // The file must stay open.
		start := time.Now()
		timer.Reset(d)
		select {
		case <-timer.C:
			if took := time.Since(start); took < d {
				t.Errorf("a timer of %s expired after %s", d, took)
			}
		case <-time.After(time.Minute):
			t.Fatalf("a timer of %s did not expire", d)
		}
	}
}
