package health

import (
	"math/rand/v2"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// startsOfMany runs a probe of each target for 20 intervals. It returns the starts of each after the first, which
// joins no tick.
func startsOfMany(t *testing.T, interval time.Duration, count int, targetOf func(i int) Target) (starts [][]time.Time) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		checker := newFakeChecker()
		s := NewScheduler(Options{Checkers: Checkers{TCP: checker, VIP: checker, RemoteNode: checker}, Jitter: rand.Float64})
		timing := schedule
		timing.Interval = interval
		var probes []Probe
		for i := range count {
			probes = append(probes, Probe{targetOf(i), timing})
		}
		s.SetFor("a", probes)
		time.Sleep(20 * interval)
		s.Close()
		for _, probe := range probes {
			starts = append(starts, checker.startsOf(probe.Target)[1:])
		}
		time.Sleep(2 * interval)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.batches) > 0 {
			t.Errorf("%d batches outlive their ticks", len(s.batches))
		}
	})
	return starts
}

func hostAt(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}) }

func ownHost(i int) Target { return Target{Type: TCP, Addr: hostAt(i), Port: 80} }

// perInstant counts the attempts that started at each instant.
func perInstant(starts [][]time.Time) map[int64]int {
	counts := map[int64]int{}
	for _, ofProbe := range starts {
		for _, start := range ofProbe {
			counts[start.UnixNano()]++
		}
	}
	return counts
}

func TestAttemptsShareWakeUps(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 10 * time.Second} {
		if wakeUps := len(perInstant(startsOfMany(t, interval, 100, ownHost))); wakeUps > 300 {
			t.Errorf("interval %s: 2,000 attempts took %d wake-ups, want at most 300", interval, wakeUps)
		}
	}
}

func TestTicksShortenIntervalsOnlyALittle(t *testing.T) {
	const ms = time.Millisecond
	for _, interval := range []time.Duration{50 * ms, 100 * ms, 333 * ms, 1000 * ms, 1050 * ms, 2000 * ms, 2500 * ms, 3000 * ms, 10000 * ms, time.Hour} {
		var sum, count time.Duration
		for _, starts := range startsOfMany(t, interval, 50, ownHost) {
			for i, start := range starts[1:] {
				gap := start.Sub(starts[i])
				if gap > interval || gap < interval*8/10 {
					t.Fatalf("interval %s: two attempts were %s apart", interval, gap)
				}
				sum, count = sum+gap, count+1
			}
		}
		if mean := sum / count; mean < interval*89/100 {
			t.Errorf("interval %s: the mean is %s", interval, mean)
		}
	}
}

func TestOneTickStartsFewAttempts(t *testing.T) {
	for name, tc := range map[string]struct {
		count, want int
		targetOf    func(i int) Target
	}{
		"many hosts": {2000, 50, ownHost},
		"TLS":        {200, 5, func(i int) Target { return Target{Type: TCP, Addr: hostAt(i), Params: ParamsOf(`{"tls":{}}`)} }},
		"one host":   {200, 4, func(i int) Target { return Target{Type: TCP, Addr: hostAt(0), Port: uint16(i)} }},
		"one host behind many VIPs": {200, 4, func(i int) Target {
			return Target{Type: VIP, Addr: hostAt(i), Server: netip.AddrPortFrom(hostAt(0), 80)}
		}},
		"nodes, which join no tick": {20, 1, func(i int) Target { return Target{Type: RemoteNode, Addr: hostAt(i)} }},
	} {
		largest := 0
		for _, count := range perInstant(startsOfMany(t, 3*time.Second, tc.count, tc.targetOf)) {
			largest = max(largest, count)
		}
		if largest != tc.want {
			t.Errorf("%s: up to %d attempts started together, want %d", name, largest, tc.want)
		}
	}
}
