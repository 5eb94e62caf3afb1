package health

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// TestSchedulerNoticesWithinTheBoundsOfTheSchedule has servers fail at random
// moments, with the schedule of config/samples/classic.yaml: delay_loop 6, retry 1,
// delay_before_retry 3, connect_timeout 10. A port that refuses is noticed 3 to 9 s
// later, as by keepalived. A black hole is earlier here than its 23 to 29 s, for
// delays run from start to start: two timeouts of 10 s, and up to 6 s before.
func TestSchedulerNoticesWithinTheBoundsOfTheSchedule(t *testing.T) {
	classic := Schedule{
		Interval: 6 * time.Second, Timeout: 10 * time.Second, RetryInterval: 3 * time.Second,
		FailureThreshold: 2, SuccessThreshold: 1,
	}
	for name, tc := range map[string]struct {
		fail              func(*script)
		earliest, latest  time.Duration
		shortest, longest time.Duration // What at least one of all has to take less or more than.
	}{
		"a port that refuses": {
			func(s *script) { s.set(target(1), errRefused) }, 3 * time.Second, 9 * time.Second, 4 * time.Second, 8 * time.Second,
		},
		"a black hole": {
			func(s *script) { s.slow(time.Hour) }, 20 * time.Second, 26 * time.Second, 21 * time.Second, 25 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			shortest, longest := time.Hour, time.Duration(0)
			for range 300 {
				died := 20*time.Second + time.Duration(random.Int64N(int64(classic.Interval)))
				took := noticed(t, classic, died, random.Float64, tc.fail)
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

// noticed returns how long after its death an owner is told of it.
func noticed(t *testing.T, schedule Schedule, died time.Duration, jitter func() float64, fail func(*script)) (took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		checker, told := newScript(), make(chan struct{}, 1)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: func(string) { told <- struct{}{} }, Jitter: jitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		s.SetFor("a", []Probe{probe})
		<-told // It is up.
		time.Sleep(died)
		fail(checker)
		failed := time.Now()
		<-told
		if got := s.Report(probe).Status; got != Down {
			t.Errorf("verdict %s, want Down", got)
		}
		took = time.Since(failed)
	})
	return took
}
