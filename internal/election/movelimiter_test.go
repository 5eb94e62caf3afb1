package election

import "testing"

func TestMoveLimiterSlidesItsWindow(t *testing.T) {
	var m MoveLimiter
	for i := range maxMoves - 1 {
		m.recordMove(at(1000 * i))
	}
	if got := m.allowedAt(); !got.IsZero() {
		t.Errorf("allowedAt() below the limit = %s, want zero", got)
	}
	for _, oldest := range []int{0, 1000} {
		m.recordMove(at(9000 + oldest))
		if got, want := m.allowedAt(), at(oldest).Add(movesWindow); !got.Equal(want) {
			t.Errorf("allowedAt() = %s, want %s", got, want)
		}
	}
}
