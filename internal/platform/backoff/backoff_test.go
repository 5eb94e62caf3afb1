package backoff

import (
	"slices"
	"testing"
	"time"
)

func TestDelaysDoubleUpToTheLimitUntilReset(t *testing.T) {
	b := New(1, 5)
	for range 2 {
		got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
		if want := []time.Duration{1, 2, 4, 5, 5}; !slices.Equal(got, want) {
			t.Errorf("the delays are %v, want %v", got, want)
		}
		b.Reset()
	}
}
