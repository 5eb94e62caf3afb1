package annotation

import (
	"testing"
	"time"
)

func TestRewritesAreLimited(t *testing.T) {
	var w Writes
	now := time.Unix(1e9, 0)
	for i := range 1 + MaxRewrites {
		if w.Contested("uid", "", now) {
			t.Fatalf("the annotation is contested after %d writes", i)
		}
		w = w.After("uid", "value", now)
	}
	for name, tc := range map[string]struct{ got, want bool }{
		"removed again":     {w.Contested("uid", "", now), true},
		"kept":              {w.Contested("uid", "value", now), false},
		"a new Service":     {w.Contested("another", "", now), false},
		"after the window":  {w.Contested("uid", "", now.Add(RewriteWindow+time.Second)), false},
		"after a new value": {w.After("uid", "new", now).Contested("uid", "", now), false},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: Contested() = %t, want %t", name, tc.got, tc.want)
		}
	}
}
