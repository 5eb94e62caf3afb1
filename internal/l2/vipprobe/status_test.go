package vipprobe

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

var begin = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// sample is an observation and its delay after the previous one.
type sample struct {
	observation Observation
	after       time.Duration
}

func drawSamples(t *rapid.T) []sample {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) sample {
		return sample{
			rapid.SampledFrom([]Observation{Inconclusive, Accepting, Accepting, Dropping, Dropping}).Draw(t, "observation"),
			time.Duration(rapid.IntRange(0, 3000).Draw(t, "ms")) * time.Millisecond,
		}
	}), 0, 60).Draw(t, "samples")
}

func TestStatusFlipsOnlyAfterConsecutiveObservations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var v Status
		now, run, since := begin, 0, begin // The current run of equal observations, and its start.
		last := Inconclusive
		for _, l := range drawSamples(t) {
			now = now.Add(l.after)
			before := v
			v = v.Next(l.observation, now)
			if l.observation == Inconclusive {
				if v != before {
					t.Fatalf("an inconclusive observation produced %+v from %+v", v, before)
				}
				continue
			}
			if l.observation != last {
				last, run, since = l.observation, 0, now
			}
			run++
			if v.Current == before.Current {
				continue
			}
			proof := before.Current == Inconclusive && v.Current == Accepting
			if v.Current != last || v.Since != now || !proof && (run < flipThreshold || now.Sub(since) < minFlipDuration) {
				t.Fatalf("after %d observations in %s, the status changed from %+v to %+v", run, now.Sub(since), before, v)
			}
		}
	})
}

func TestStatusFollowsSustainedObservations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var v Status
		now := begin
		for _, l := range drawSamples(t) {
			now = now.Add(l.after)
			v = v.Next(l.observation, now)
		}
		lasting := rapid.SampledFrom([]Observation{Accepting, Dropping}).Draw(t, "lasting")
		for range flipThreshold {
			now = now.Add(minFlipDuration)
			v = v.Next(lasting, now)
		}
		if v.Current != lasting {
			t.Errorf("status = %+v", v)
		}
	})
}

func TestAlternatingObservationsDoNotFlipStatus(t *testing.T) {
	v, now := Status{}.Next(Accepting, begin), begin
	for range 100 {
		now = now.Add(minFlipDuration)
		v = v.Next(Dropping, now).Next(Dropping, now).Next(Accepting, now)
		if v.Current != Accepting || v.Since != begin {
			t.Fatalf("status = %+v", v)
		}
	}
}

func TestCountsObservation(t *testing.T) {
	before := Counts{Arrived: 100, Accepted: 1000}
	for name, c := range map[string]struct {
		after Counts
		want  Observation
	}{
		"no packets":                   {before, Inconclusive},
		"all accepted":                 {Counts{103, 1030}, Accepting},
		"some accepted":                {Counts{150, 1001}, Accepting},
		"none accepted":                {Counts{103, 1000}, Dropping},
		"too few packets":              {Counts{102, 1000}, Inconclusive},
		"only the accepted count grew": {Counts{100, 1010}, Accepting},
		"the arrived count was reset":  {Counts{5, 1000}, Inconclusive},
		"the accepted count was reset": {Counts{105, 3}, Inconclusive},
		"both counts were reset":       {Counts{0, 0}, Inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.after.Observation(before); got != c.want {
				t.Errorf("observation = %d, want %d", got, c.want)
			}
		})
	}
}

func TestResultObservation(t *testing.T) {
	for state, want := range map[State]Observation{Unknown: Inconclusive, Reached: Accepting, Dropped: Dropping, Refused: Inconclusive} {
		if got := (Result{State: state}).Observation(); got != want {
			t.Errorf("observation for %q = %d, want %d", state, got, want)
		}
	}
}
