package loop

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
