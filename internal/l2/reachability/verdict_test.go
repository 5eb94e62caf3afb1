package reachability

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

var begin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// look is a sign and how long after the one before it came.
type look struct {
	sign  Sign
	after time.Duration
}

func looks(t *rapid.T) []look {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) look {
		return look{
			rapid.SampledFrom([]Sign{NoSign, Takes, Takes, Drops, Drops}).Draw(t, "sign"),
			time.Duration(rapid.IntRange(0, 3000).Draw(t, "ms")) * time.Millisecond,
		}
	}), 0, 60).Draw(t, "looks")
}

// A verdict turns only when each of the last signs contradicts it, and they took a while.
func TestAVerdictTurnsByAgreeingSignsOnly(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var v Verdict
		now, run, since := begin, 0, begin // signs in a row that say the same, and since when
		last := NoSign
		for _, l := range looks(t) {
			now = now.Add(l.after)
			before := v
			v = v.Next(l.sign, now)
			if l.sign == NoSign {
				if v != before {
					t.Fatalf("a look that says nothing makes %+v of %+v", v, before)
				}
				continue
			}
			if l.sign != last {
				last, run, since = l.sign, 0, now
			}
			run++
			if v.Says == before.Says {
				continue
			}
			proof := before.Says == NoSign && v.Says == Takes
			if v.Says != last || v.Since != now || !proof && (run < signsToTurn || now.Sub(since) < turnAfter) {
				t.Fatalf("after %d signs in %s the verdict %+v turned to %+v", run, now.Sub(since), before, v)
			}
		}
	})
}

// Whatever was before, signs that agree for long enough are believed.
func TestAVerdictFollowsWhatLasts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var v Verdict
		now := begin
		for _, l := range looks(t) {
			now = now.Add(l.after)
			v = v.Next(l.sign, now)
		}
		lasting := rapid.SampledFrom([]Sign{Takes, Drops}).Draw(t, "lasting")
		for range signsToTurn {
			now = now.Add(turnAfter)
			v = v.Next(lasting, now)
		}
		if v.Says != lasting {
			t.Errorf("the verdict is %+v", v)
		}
	})
}

func TestSignsThatTakeTurnsChangeNothing(t *testing.T) {
	v, now := Verdict{}.Next(Takes, begin), begin
	for range 100 {
		now = now.Add(turnAfter)
		v = v.Next(Drops, now).Next(Drops, now).Next(Takes, now)
		if v.Says != Takes || v.Since != begin {
			t.Fatalf("the verdict is %+v", v)
		}
	}
}

func TestWhatCountersSay(t *testing.T) {
	before := Counts{Arrived: 100, Taken: 1000}
	for name, c := range map[string]struct {
		after Counts
		want  Sign
	}{
		"nothing came":                         {before, NoSign},
		"all is taken":                         {Counts{103, 1030}, Takes},
		"some is taken":                        {Counts{150, 1001}, Takes},
		"nothing is taken":                     {Counts{103, 1000}, Drops},
		"too few came":                         {Counts{102, 1000}, NoSign},
		"connections go on, none begins":       {Counts{100, 1010}, Takes},
		"the guard was made anew":              {Counts{5, 1000}, NoSign},
		"the service was made anew":            {Counts{105, 3}, NoSign},
		"both counters were begun a while ago": {Counts{0, 0}, NoSign},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.after.Sign(before); got != c.want {
				t.Errorf("it says %d, want %d", got, c.want)
			}
		})
	}
}

func TestWhatResultsSay(t *testing.T) {
	for state, want := range map[State]Sign{Unknown: NoSign, Reached: Takes, Dropped: Drops, Refused: NoSign} {
		if got := (Result{State: state}).Sign(); got != want {
			t.Errorf("%q says %d, want %d", state, got, want)
		}
	}
}
