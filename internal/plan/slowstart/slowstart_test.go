package slowstart

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A ramp never decreases and ends at the full weight, and At is the inverse of Weight.
func TestRampProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := Ramp{
			Full:     rapid.Uint32Range(1, 65535).Draw(t, "full"),
			Duration: time.Duration(rapid.Int64Range(1, int64(time.Hour)).Draw(t, "over")),
		}
		var last uint32
		steps := 0
		for elapsed := time.Duration(0); elapsed < r.Duration; steps++ {
			weight := r.Weight(elapsed)
			if weight < max(last, 1) || weight > r.Full {
				t.Fatalf("weight %d after %d at %s", weight, last, elapsed)
			}
			if at := r.At(weight); weight < r.Full && (at > elapsed || r.Weight(at) != weight) {
				t.Fatalf("weight %d is due at %s, but At returns %s, where the weight is %d", weight, elapsed, at, r.Weight(at))
			}
			if before := elapsed + r.Until(elapsed) - 1; before < elapsed || r.Weight(before) != weight {
				t.Fatalf("weight %d at %s is %d at %s, before the next step", weight, elapsed, r.Weight(before), before)
			}
			last = weight
			elapsed += r.Until(elapsed)
		}
		if got := r.Weight(r.Duration); got != r.Full || steps > MaxSteps {
			t.Fatalf("weight %d of %d after %d steps", got, r.Full, steps)
		}
		some := rapid.Uint32Range(0, r.Full).Draw(t, "weight in the kernel")
		if at := r.At(some); r.Weight(at) < some || some < r.Full && at > 0 && r.Weight(at-1) >= some {
			t.Fatalf("At(%d) = %s, where the weight is %d", some, at, r.Weight(at))
		}
	})
}
