package election

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestWatcherBackoff(t *testing.T) {
	w := &watcher{minDuration: func() time.Duration { return duration }, jitter: func() float64 { return 1 }}
	var got []time.Duration
	for short := range 6 {
		got = append(got, w.pause(minBackoff<<short, false))
	}
	const ms = time.Millisecond
	want := []time.Duration{100 * ms, 200 * ms, 400 * ms, 800 * ms, time.Second, time.Second}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("backoffs (-want +got):\n%s", diff)
	}
	if got := w.pause(minBackoff, true); got != 0 {
		t.Errorf("backoff before the first requested reread = %s, want 0", got)
	}
}
