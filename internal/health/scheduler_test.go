package health

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// fakeChecker is a Checker that a test controls.
type fakeChecker struct {
	mu       sync.Mutex
	fails    map[Target]error
	takes    time.Duration
	starts   map[Target][]time.Time
	running  map[Target]int
	overlap  bool
	peak     int
	total    int
	feedback Feedback
}

func newFakeChecker() *fakeChecker {
	return &fakeChecker{
		fails: map[Target]error{}, starts: map[Target][]time.Time{}, running: map[Target]int{},
	}
}

func (s *fakeChecker) Check(ctx context.Context, target Target) (Feedback, error) {
	s.mu.Lock()
	s.starts[target] = append(s.starts[target], time.Now())
	s.running[target]++
	s.total++
	s.overlap = s.overlap || s.running[target] > 1
	s.peak = max(s.peak, s.total)
	takes, err, feedback := s.takes, s.fails[target], s.feedback
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running[target]--
		s.total--
	}()
	select {
	case <-ctx.Done():
		return feedback, ctx.Err()
	case <-time.After(takes):
		return feedback, err
	}
}

func (s *fakeChecker) set(target Target, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fails[target] = err
}

func (s *fakeChecker) startsOf(target Target) []time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.starts[target]
}

// concurrency reports whether attempts of one target overlapped, and the peak of concurrent
// attempts.
func (s *fakeChecker) concurrency() (overlap bool, peak int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.overlap, s.peak
}

func (s *fakeChecker) slow(takes time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.takes = takes
}

// notifications counts the OnChange calls of each owner.
type notifications struct {
	mu     sync.Mutex
	counts map[string]int
}

func (n *notifications) change(owner string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.counts == nil {
		n.counts = map[string]int{}
	}
	n.counts[owner]++
}

func (n *notifications) get() map[string]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	copied := map[string]int{}
	maps.Copy(copied, n.counts)
	return copied
}

func target(last byte) Target {
	return Target{Type: TCP, Addr: netip.AddrFrom4([4]byte{192, 0, 2, last}), Port: 80}
}

// noJitter makes all times exact.
func noJitter() float64 { return 0 }

var errRefused = failed("connection refused")

func TestIdenticalProbesRunOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker, owners := newFakeChecker(), &notifications{}
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: owners.change, Jitter: noJitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		s.SetFor("a", []Probe{probe, probe})
		s.SetFor("b", []Probe{probe})
		time.Sleep(7 * time.Second)

		if got := len(checker.startsOf(probe.Target)); got != 4 {
			t.Errorf("%d attempts in 7 s, want 4", got)
		}
		if got := s.Report(probe).Status; got != Up {
			t.Errorf("status = %s, want Up", got)
		}
		if diff := cmp.Diff(map[string]int{"a": 1, "b": 1}, owners.get()); diff != "" {
			t.Errorf("notifications (-want +got):\n%s", diff)
		}
	})
}

func TestOneTargetWithTwoSchedulesRunsTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		lenient := schedule
		lenient.FailureThreshold = 100
		strict, tolerant := Probe{target(1), schedule}, Probe{target(1), lenient}
		checker.set(target(1), errRefused)
		s.SetFor("a", []Probe{strict})
		s.SetFor("b", []Probe{tolerant})
		time.Sleep(10 * time.Second)

		want := map[Probe]Status{strict: Down, tolerant: Unknown}
		got := map[Probe]Status{strict: s.Report(strict).Status, tolerant: s.Report(tolerant).Status}
		if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
			t.Errorf("statuses (-want +got):\n%s", diff)
		}
	})
}

func TestReportHasStatusErrorAndTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		checker.slow(40 * time.Millisecond)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		probe, begin := Probe{target(1), schedule}, time.Now()
		s.SetFor("a", []Probe{probe})
		if diff := cmp.Diff(Report{Since: begin}, s.Report(probe)); diff != "" {
			t.Errorf("before the first attempt (-want +got):\n%s", diff)
		}

		time.Sleep(3 * time.Second) // Up at 2.04 s.
		checker.set(probe.Target, errRefused)
		time.Sleep(2100 * time.Millisecond) // Failures at 4, 4.5 and 5 s.
		want := Report{
			Status: Down, Since: begin.Add(5040 * time.Millisecond), LastError: "connection refused", RedactedError: "connection refused",
			LastDuration: 40 * time.Millisecond, LastAttempt: begin.Add(5 * time.Second), Failures: 3,
		}
		if diff := cmp.Diff(want, s.Report(probe)); diff != "" {
			t.Errorf("down (-want +got):\n%s", diff)
		}
	})
}

func TestChangedScheduleKeepsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker, owners := newFakeChecker(), &notifications{}
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: owners.change, Jitter: noJitter})
		defer s.Close()
		before := Probe{target(1), schedule}
		s.SetFor("a", []Probe{before})
		s.SetFor("b", []Probe{before})
		time.Sleep(5 * time.Second)
		since := s.Report(before).Since

		slower := schedule
		slower.Interval, slower.SuccessThreshold = time.Minute, 5
		after := Probe{target(1), slower}
		s.SetFor("a", []Probe{after})
		if got := s.Report(after); got.Status != Up || !got.Since.Equal(since) {
			t.Errorf("right after the change: %+v, want Up since %s", got, since)
		}
		if got := s.Report(before).Status; got != Up {
			t.Errorf("the other owner's probe is %s, want Up", got)
		}
		s.SetFor("b", nil)
		if diff := cmp.Diff(Report{}, s.Report(before)); diff != "" {
			t.Errorf("a probe without an owner (-want +got):\n%s", diff)
		}
		time.Sleep(time.Minute)
		if diff := cmp.Diff(map[string]int{"a": 1, "b": 1}, owners.get()); diff != "" {
			t.Errorf("notifications (-want +got):\n%s", diff)
		}
	})
}

func TestAttemptsNeverOverlapOrCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		slow := schedule
		slow.Timeout = 5 * time.Second
		checker.slow(3 * time.Second)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		s.SetFor("a", []Probe{{target(1), slow}})
		begin := time.Now()
		time.Sleep(10 * time.Second)
		checker.slow(0)
		time.Sleep(5 * time.Second)

		var got []time.Duration
		for _, start := range checker.startsOf(target(1)) {
			got = append(got, start.Sub(begin))
		}
		want := []time.Duration{0, 3 * time.Second, 6 * time.Second, 9 * time.Second, 12 * time.Second, 14 * time.Second}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("starts (-want +got):\n%s", diff)
		}
		if overlap, _ := checker.concurrency(); overlap {
			t.Error("two attempts of one probe ran at once")
		}
	})
}

func TestTimeoutIsFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		checker.slow(time.Hour)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		s.SetFor("a", []Probe{probe})
		time.Sleep(3100 * time.Millisecond) // Three timeouts of a second, back to back.
		if got := s.Report(probe); got.Status != Down || got.LastError != "timed out" {
			t.Errorf("report %+v, want Down, timed out", got)
		}
	})
}

// A failed or late attempt does not change the feedback.
func TestFeedbackLastsUntilNextSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker, owners := newFakeChecker(), &notifications{}
		setFeedback := func(weight uint32, takes time.Duration) {
			checker.mu.Lock()
			defer checker.mu.Unlock()
			checker.feedback, checker.takes = weighs(weight), takes
		}
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: owners.change, Jitter: noJitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		setFeedback(5, 0)
		s.SetFor("a", []Probe{probe})
		wait := func(want uint32) {
			t.Helper()
			time.Sleep(2 * schedule.Interval)
			if got := s.Report(probe).Feedback; got != weighs(want) {
				t.Errorf("feedback = %+v, want weight %d", got, want)
			}
		}
		wait(5)
		before := owners.get()["a"]
		wait(5)
		if now := owners.get()["a"]; now != before {
			t.Errorf("unchanged feedback caused %d notifications", now-before)
		}
		setFeedback(7, 0)
		wait(7)
		if now := owners.get()["a"]; now != before+1 {
			t.Errorf("changed feedback caused %d notifications, want 1", now-before)
		}
		setFeedback(9, time.Hour)
		wait(7)
	})
}

// pausedChecker simulates a process that is paused during an attempt.
type pausedChecker struct {
	mu      sync.Mutex
	wakesIn time.Duration
}

func (s *pausedChecker) set(wakesIn time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakesIn = wakesIn
}

func (s *pausedChecker) Check(ctx context.Context, _ Target) (Feedback, error) {
	s.mu.Lock()
	wakesIn := s.wakesIn
	s.mu.Unlock()
	if wakesIn == 0 {
		return Feedback{}, nil
	}
	time.Sleep(wakesIn)
	return Feedback{}, ctx.Err()
}

func TestPausedProcessMarksNoServerDown(t *testing.T) {
	strict := schedule
	strict.FailureThreshold = 1
	for name, tc := range map[string]struct {
		// wakesIn is the duration of an attempt whose timeout is one second.
		wakesIn  time.Duration
		attempts int
		want     Status
	}{
		"paused once":                {10 * time.Second, 1, Up},
		"a punctual timeout":         {1001 * time.Millisecond, 1, Down},
		"a node that is always late": {2 * time.Second, 2, Down},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				checker := &pausedChecker{}
				s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
				defer s.Close()
				probe := Probe{target(1), strict}
				s.SetFor("a", []Probe{probe})
				time.Sleep(4100 * time.Millisecond)
				if got := s.Report(probe); got.Status != Up {
					t.Fatalf("report %+v, want Up", got)
				}
				checker.set(tc.wakesIn)
				for range tc.attempts {
					before := s.Report(probe).LastAttempt
					for s.Report(probe).LastAttempt.Equal(before) {
						time.Sleep(time.Millisecond)
					}
				}
				if got := s.Report(probe); got.Status != tc.want || got.LastError == "" {
					t.Errorf("report %+v, want %s with an error", got, tc.want)
				}
			})
		})
	}
}

func TestJitterOnlyShortensIntervals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: func() float64 { return 0.5 }})
		defer s.Close()
		begin := time.Now()
		s.SetFor("a", []Probe{{target(1), schedule}})
		time.Sleep(4 * time.Second)
		checker.set(target(1), errRefused)
		time.Sleep(4 * time.Second)
		var got []time.Duration
		for _, start := range checker.startsOf(target(1)) {
			got = append(got, start.Sub(begin))
		}
		const ms = time.Millisecond
		// The first attempt starts within a second. Each interval ends at the last tick of 200 ms within 1.9 s, and retries are exact.
		want := []time.Duration{500 * ms, 2400 * ms, 4200 * ms, 4700 * ms, 5200 * ms, 7000 * ms}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("starts (-want +got):\n%s", diff)
		}
	})
}

func TestLocalShortageMarksNoServerDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter})
		defer s.Close()
		probe := Probe{target(1), schedule}
		s.SetFor("a", []Probe{probe})
		time.Sleep(5 * time.Second)
		checker.set(probe.Target, fmt.Errorf("%w: too many open files", ErrInconclusive))
		time.Sleep(time.Minute)
		if got := s.Report(probe); got.Status != Up || got.LastError == "" {
			t.Errorf("report %+v, want Up with an error", got)
		}
	})
}

func TestUnknownTypeStaysUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewScheduler(Options{Checkers: Checkers{}, Jitter: noJitter})
		defer s.Close()
		probe := Probe{Target{Type: "FTP", Addr: target(1).Addr, Port: 21}, schedule}
		s.SetFor("a", []Probe{probe})
		time.Sleep(time.Minute)
		if got := s.Report(probe); got.Status != Unknown || got.LastError != "inconclusive: no check of type FTP" {
			t.Errorf("report %+v", got)
		}
	})
}

func TestConcurrentAttemptsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker, owners := newFakeChecker(), &notifications{}
		checker.slow(100 * time.Millisecond)
		s := NewScheduler(Options{
			Checkers: Checkers{TCP: checker}, OnChange: owners.change, Jitter: noJitter, MaxInFlight: 5,
		})
		defer s.Close()
		var probes []Probe
		for port := range uint16(90) {
			probes = append(probes, Probe{Target{Type: TCP, Addr: target(1).Addr, Port: port + 1}, schedule})
		}
		s.SetFor("a", probes)
		time.Sleep(5 * time.Second)
		if _, peak := checker.concurrency(); peak != 5 {
			t.Errorf("%d attempts ran at once, want 5", peak)
		}
		for _, probe := range probes {
			if report := s.Report(probe); report.Status != Up {
				t.Fatalf("%v is %s, want Up", probe.Target, report.Status)
			}
		}
		if got := owners.get()["a"]; got != 90 {
			t.Errorf("%d notifications, want 90", got)
		}
	})
}

func TestCloseEndsProbesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker, owners := newFakeChecker(), &notifications{}
		checker.slow(time.Hour)
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker}, OnChange: owners.change, Jitter: noJitter})
		eager := schedule
		eager.FailureThreshold = 1
		s.SetFor("a", []Probe{{target(1), eager}})
		time.Sleep(500 * time.Millisecond)
		s.Close()
		s.SetFor("a", []Probe{{target(2), eager}})
		time.Sleep(time.Minute)
		if got := len(checker.startsOf(target(2))); got != 0 {
			t.Error("a closed scheduler started a probe")
		}
		if diff := cmp.Diff(map[string]int{}, owners.get()); diff != "" {
			t.Errorf("an interrupted attempt was recorded (-want +got):\n%s", diff)
		}
	})
}

// The callback also calls back into the Scheduler.
func TestOnChangeSeesNewStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		probe := Probe{target(1), schedule}
		seen := make(chan Status, 10)
		var s *Scheduler
		s = NewScheduler(Options{Checkers: Checkers{TCP: checker}, Jitter: noJitter, OnChange: func(owner string) {
			seen <- s.Report(probe).Status
			s.SetFor(owner, []Probe{probe})
		}})
		s.SetFor("a", []Probe{probe})
		time.Sleep(5 * time.Second)
		checker.set(probe.Target, errRefused)
		time.Sleep(5 * time.Second)
		checker.set(probe.Target, nil)
		time.Sleep(5 * time.Second)
		s.Close() // No callback runs after this.
		close(seen)
		var got []Status
		for status := range seen {
			got = append(got, status)
		}
		if diff := cmp.Diff([]Status{Up, Down, Up}, got); diff != "" {
			t.Errorf("statuses (-want +got):\n%s", diff)
		}
	})
}

func weighs(weight uint32) Feedback { return Feedback{Weight: weight, HasWeight: true} }
