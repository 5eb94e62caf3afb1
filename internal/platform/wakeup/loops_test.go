package wakeup

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRestartNeverOverlapsRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		signal := make(chan struct{})
		var events []string
		go func() { signal <- struct{}{}; Sleep(ctx, time.Minute); cancel() }()
		Restart(ctx, signal, func(ctx context.Context) {
			events = append(events, "start")
			if Sleep(ctx, time.Hour) {
				t.Error("Sleep ignored the cancellation")
			}
			time.Sleep(time.Second)
			events = append(events, "stop")
		})
		if want := []string{"start", "stop", "start", "stop"}; !slices.Equal(events, want) {
			t.Errorf("events = %v, want %v", events, want)
		}
	})
}

func TestRunBoundsTheFrequency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		signal := NewSignal()
		signal.Notify()
		time.AfterFunc(15*time.Second, signal.Notify)
		start := time.Now()
		var runs []float64
		Run(ctx, signal, time.Second, 10*time.Second, func() { runs = append(runs, time.Since(start).Seconds()) })
		if want := []float64{0, 1, 11, 15}; !slices.Equal(runs, want) {
			t.Errorf("ran after %v seconds, want %v", runs, want)
		}
	})
}
