package announce

import (
	"testing"
	"time"
)

func TestFence(t *testing.T) {
	const ms = time.Millisecond
	type beat struct{ now, since time.Duration }
	tests := map[string]struct {
		beats      []beat
		now        time.Duration
		wantFresh  bool
		wantStalls uint64
	}{
		"before the first beat":           {nil, 0, false, 0},
		"right after the first beat":      {[]beat{{0, 0}}, 0, true, 1},
		"at the limit":                    {[]beat{{0, 0}}, 150 * ms, true, 1},
		"past the limit":                  {[]beat{{0, 0}}, 151 * ms, false, 1},
		"regular beats":                   {[]beat{{0, 0}, {100 * ms, 100 * ms}, {250 * ms, 250 * ms}}, 300 * ms, true, 1},
		"beat after a stall":              {[]beat{{0, 0}, {5000 * ms, 5000 * ms}}, 5001 * ms, true, 2},
		"stall between decision and beat": {[]beat{{0, 0}, {5000 * ms, 50 * ms}}, 5000 * ms, false, 2},
		"an older beat is ignored":        {[]beat{{0, 0}, {100 * ms, 100 * ms}, {110 * ms, 20 * ms}}, 240 * ms, true, 1},
		// The beats are on time but the decisions are slow, so the fence expired briefly. Waiters
		// must be notified.
		"slow decisions": {[]beat{{0, 0}, {100 * ms, 0}, {160 * ms, 100 * ms}}, 170 * ms, true, 2},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			var now time.Duration
			f := NewFence(func() time.Duration { return now })
			for _, b := range tc.beats {
				now = b.now
				resumed := f.nextResume()
				_, before := f.state()
				f.Beat(b.since)
				select {
				case <-resumed:
					if _, after := f.state(); after == before {
						t.Errorf("beat at %s signaled a stall without counting it", b.now)
					}
				default:
					if _, after := f.state(); after != before {
						t.Errorf("beat at %s counted a stall without signaling it", b.now)
					}
				}
			}
			now = tc.now
			if fresh, stalls := f.state(); fresh != tc.wantFresh || stalls != tc.wantStalls || f.Fresh() != fresh {
				t.Errorf("fresh %v after %d stalls, want %v after %d", fresh, stalls, tc.wantFresh, tc.wantStalls)
			}
		})
	}
}

func TestBoottimeAdvances(t *testing.T) {
	f := NewFence(nil)
	before := f.Now()
	f.Beat(before)
	if before <= 0 || f.Now() < before || !f.Fresh() {
		t.Errorf("at %s, then %s, fresh %v", before, f.Now(), f.Fresh())
	}
}
