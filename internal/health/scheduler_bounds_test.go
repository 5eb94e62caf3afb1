package health

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// Servers fail at random times under the schedule of config/samples/classic.yaml: delay_loop 6,
// retry 1, delay_before_retry 3, connect_timeout 10. A refusing port is detected after 3 to 9 s, as
// in keepalived. A black hole takes two timeouts of 10 s plus up to 6 s, which is less than
// keepalived's 23 to 29 s because delays run from start to start.
func TestSchedulerDetectsFailuresWithinBounds(t *testing.T) {
	classic := Schedule{
		Interval: 6 * time.Second, Timeout: 10 * time.Second, RetryInterval: 3 * time.Second,
		FailureThreshold: 2, SuccessThreshold: 1,
	}
	for name, tc := range map[string]struct {
		fail              func(*fakeChecker)
		earliest, latest  time.Duration
		shortest, longest time.Duration // At least one run must be faster, and one slower.
	}{
		"a port that refuses": {
			func(s *fakeChecker) { s.set(target(1), errRefused) }, 3 * time.Second, 9 * time.Second, 4 * time.Second, 8 * time.Second,
		},
		"a black hole": {
			func(s *fakeChecker) { s.slow(time.Hour) }, 20 * time.Second, 26 * time.Second, 21 * time.Second, 25 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			shortest, longest := time.Hour, time.Duration(0)
			for range 300 {
				died := 20*time.Second + time.Duration(random.Int64N(int64(classic.Interval)))
				took := detectionTime(t, classic, died, random.Float64, tc.fail)
				if took < tc.earliest || took > tc.latest {
					t.Fatalf("took %s, want %s to %s", took, tc.earliest, tc.latest)
				}
				shortest, longest = min(shortest, took), max(longest, took)
			}
			if shortest > tc.shortest || longest < tc.longest {
				t.Errorf("took %s to %s, want nearly all of %s to %s", shortest, longest, tc.earliest, tc.latest)
			}
		})
	}
}

// detectionTime returns how long after a server's failure its owner is notified.
func detectionTime(t *testing.T, schedule Schedule, died time.Duration, jitter func() float64, fail func(*fakeChecker)) (took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		checker, notifications := newFakeChecker(), make(chan struct{}, 1)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: func(string) { notifications <- struct{}{} }, Jitter: jitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		s.SetFor("a", []Probe{probe})
		<-notifications // It is up.
		time.Sleep(died)
		fail(checker)
		failed := time.Now()
		<-notifications
		if got := s.Report(probe).Status; got != Down {
			t.Errorf("status = %s, want Down", got)
		}
		took = time.Since(failed)
	})
	return took
}
