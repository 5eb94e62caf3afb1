package removal

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

const (
	ms = time.Millisecond
	s  = time.Second
)

var start = time.Unix(1000, 0)

// step is one call of Next, with 10 entries in total.
type step struct {
	at       time.Duration
	removing int
	want     Action
	wantWait time.Duration
	// then runs after the call.
	then func(*Guard, time.Time)
}

func confirmed(g *Guard, _ time.Time) { g.Confirmed() }

func TestNext(t *testing.T) {
	trusted := Guard{Strict: true, trusted: true}
	for name, test := range map[string]struct {
		guard Guard
		steps []step
	}{
		"half of the entries need no confirmation": {Guard{}, []step{
			{0, 1, Wait, s, nil}, {999 * ms, 5, Wait, ms, nil}, {s, 5, Remove, 0, nil}, {s, 1, Wait, s, nil},
		}},
		"a mass removal needs confirmation": {Guard{}, []step{
			{0, 1, Wait, s, nil}, {3 * s, 6, Wait, 8 * s, nil}, {11 * s, 6, Confirm, 0, confirmed}, {11 * s, 6, Wait, s, nil},
		}},
		"a failed confirmation is retried": {Guard{}, []step{
			{0, 6, Wait, s, nil}, {12 * s, 6, Confirm, 0, (*Guard).ConfirmFailed}, {13 * s, 6, Wait, 9 * s, nil}, {22 * s, 6, Confirm, 0, nil},
		}},
		"a batch that shrinks is released": {Guard{}, []step{
			{0, 6, Wait, s, nil}, {s, 6, Wait, 10 * s, nil}, {2 * s, 5, Remove, 0, nil},
		}},
		"an empty batch ends at once": {Guard{}, []step{
			{0, 6, Wait, s, nil}, {500 * ms, 0, Remove, 0, nil}, {time.Hour, 6, Wait, s, nil},
		}},
		"strict: only the first small removal needs confirmation": {Guard{Strict: true}, []step{
			{0, 1, Wait, s, nil}, {s, 1, Wait, 10 * s, nil}, {11 * s, 1, Confirm, 0, confirmed}, {20 * s, 1, Wait, s, nil}, {21 * s, 1, Remove, 0, nil},
		}},
		"strict: an empty batch waits and establishes no trust": {Guard{Strict: true}, []step{
			{0, 0, Wait, s, nil}, {s, 0, Remove, 0, nil}, {2 * s, 1, Wait, s, nil}, {3 * s, 1, Wait, 10 * s, nil},
		}},
		"strict: a batch that shrinks still needs confirmation": {trusted, []step{
			{0, 6, Wait, s, nil}, {s, 6, Wait, 10 * s, nil}, {2 * s, 0, Wait, 9 * s, nil}, {11 * s, 1, Confirm, 0, nil},
		}},
		"strict: a late evaluation does not shorten the delay": {trusted, []step{
			{0, 6, Wait, s, nil}, {time.Minute, 6, Wait, 10 * s, nil},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for i, step := range test.steps {
				now := start.Add(step.at)
				if got, wait := test.guard.Next(now, step.removing, 10); got != step.want || wait != step.wantWait {
					t.Fatalf("step %d: Next() = %v, %v, want %v, %v", i, got, wait, step.want, step.wantWait)
				}
				if got, want := test.guard.Pending(), step.want != Remove; got != want {
					t.Fatalf("step %d: Pending() = %t, want %t", i, got, want)
				}
				if step.then != nil {
					step.then(&test.guard, now)
				}
			}
		})
	}
}

func TestMassRemovalNeverProceedsUnconfirmed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		guard := Guard{Strict: rapid.Bool().Draw(t, "strict"), trusted: rapid.Bool().Draw(t, "trusted")}
		total, now := rapid.IntRange(1, 40).Draw(t, "total"), start
		for _, pause := range rapid.SliceOfN(rapid.IntRange(0, 5000), 1, 30).Draw(t, "pauses in ms") {
			action, _ := guard.Next(now, rapid.IntRange(total/2+1, total).Draw(t, "removing"), total)
			if action == Remove || action == Confirm && now.Sub(start) < BatchWindow+ConfirmDelay {
				t.Fatalf("Next() = %v after %v", action, now.Sub(start))
			}
			if action == Confirm {
				guard.ConfirmFailed(now)
			}
			now = now.Add(time.Duration(pause) * ms)
		}
	})
}
