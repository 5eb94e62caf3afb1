package liveness

import (
	"testing"
	"time"
)

const duration = 3 * time.Second

func at(ms int) time.Time { return time.UnixMilli(int64(ms)) }

func TestStallsDistinguishPausesFromStalls(t *testing.T) {
	for gap, want := range map[int]struct{ paused, stalled bool }{150: {}, 151: {true, false}, 500: {true, false}, 501: {true, true}} {
		var s Stalls
		s.Record(at(0), duration)
		stalled := s.Record(at(gap), duration)
		if s.PausedAt.IsZero() == want.paused || stalled != want.stalled || s.Recent(at(gap)) != want.stalled {
			t.Errorf("after a gap of %d ms: %+v, want %+v", gap, s, want)
		}
	}
}
