package health

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pageChecker holds a response body of 300 KiB for 5 ms.
type pageChecker struct{ overBudget atomic.Int64 }

func (c *pageChecker) Check(ctx context.Context, _ Target) (Feedback, error) {
	m := meterOf(ctx)
	m.beginBody()
	if !m.charge(300 << 10) {
		c.overBudget.Add(1)
		return Feedback{}, errOverBudget
	}
	time.Sleep(5 * time.Millisecond)
	return Feedback{}, nil
}

func TestChecksOfLargePagesStayWithinTheMemoryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := &pageChecker{}
		s := NewScheduler(Options{Checkers: Checkers{HTTP: checker}})
		defer s.Close()
		timing := schedule
		timing.Interval = 10 * time.Second
		var probes []Probe
		for i := range byte(100) {
			page := Target{Type: HTTP, Addr: netip.AddrFrom4([4]byte{192, 0, 2, i}), Params: ParamsOf(`{"http":{"body":{"contains":"ok"}}}`)}
			probes = append(probes, Probe{page, timing})
		}
		s.SetFor("a", probes)
		time.Sleep(10 * timing.Interval)
		if n := checker.overBudget.Load(); n > 0 {
			t.Errorf("%d attempts exceeded the budget", n)
		}
	})
}
