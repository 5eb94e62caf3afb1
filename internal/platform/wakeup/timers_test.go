package wakeup

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepersShareTheirTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(7 * time.Millisecond)
		AlignTicks()
		start := time.Now()
		time.Sleep(170 * time.Millisecond)
		for _, interval := range []time.Duration{50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond} {
			go func() {
				SleepUntilTick(t.Context(), interval)
				if time.Since(start) != 200*time.Millisecond {
					t.Errorf("the interval %s ended after %s, want 200ms", interval, time.Since(start))
				}
			}()
		}
		time.Sleep(time.Second)
	})
}

func TestNextTickAfterTheClockIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		phase.Store(time.Now().Add(time.Hour + time.Millisecond).UnixNano())
		if got := NextTick(time.Second); got != time.Millisecond {
			t.Errorf("NextTick = %s, want 1ms", got)
		}
	})
}

func TestGateWaitsForAllHoldersButNotForever(t *testing.T) {
	for _, tc := range []struct {
		holds []time.Duration
		want  time.Duration
	}{{nil, 0}, {[]time.Duration{time.Second, 2 * time.Second}, 2 * time.Second}, {[]time.Duration{time.Hour}, maxGateWait}} {
		synctest.Test(t, func(t *testing.T) {
			var gate Gate
			for _, hold := range tc.holds {
				time.AfterFunc(hold, gate.Hold())
			}
			start := time.Now()
			gate.Wait(t.Context())
			if time.Since(start) != tc.want {
				t.Errorf("with holds of %v, Wait took %s, want %s", tc.holds, time.Since(start), tc.want)
			}
		})
	}
}
