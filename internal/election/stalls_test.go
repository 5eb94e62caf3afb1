package election

import "testing"

func TestStallsDistinguishPausesFromStalls(t *testing.T) {
	for gap, want := range map[int]struct{ paused, stalled bool }{150: {}, 151: {true, false}, 500: {true, false}, 501: {true, true}} {
		var s Stalls
		s.recordDecision(at(0), duration)
		stalled := s.recordDecision(at(gap), duration)
		if s.PausedAt.IsZero() == want.paused || stalled != want.stalled || s.recent(at(gap)) != want.stalled {
			t.Errorf("after a gap of %d ms: %+v, want %+v", gap, s, want)
		}
	}
}
