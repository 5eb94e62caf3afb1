package timedleases

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/internal/election"
)

type sluggishLeases struct {
	election.Leases
	latency func() time.Duration
}

func (l sluggishLeases) Get(context.Context, string, metav1.GetOptions) (*coordinationv1.Lease, error) {
	time.Sleep(l.latency())
	return &coordinationv1.Lease{}, nil
}

func TestOnlyLastingLatencyExtendsTheLease(t *testing.T) {
	for name, tc := range map[string]struct {
		latency func(elapsed time.Duration) time.Duration
		want    time.Duration
	}{
		"fast":             {func(time.Duration) time.Duration { return 500 * time.Millisecond }, 0},
		"slow":             {func(time.Duration) time.Duration { return 2 * time.Second }, 12 * time.Second},
		"end of an outage": {func(elapsed time.Duration) time.Duration { return 5*time.Second - elapsed }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			leases := &Client{Leases: sluggishLeases{latency: func() time.Duration {
				if time.Since(start) > time.Minute {
					return 0
				}
				return tc.latency(time.Since(start))
			}}}
			for range 4 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_, _ = leases.Get(ctx, "default-0", metav1.GetOptions{})
				cancel()
			}
			if took := time.Since(start); took > 4*time.Second {
				t.Errorf("%s: four requests with a timeout of 1 s took %s", name, took)
			}
			for range 10 {
				time.Sleep(5 * time.Second)
				if got := leases.MinDuration(); got != tc.want {
					t.Errorf("%s: MinDuration() = %s after %s, want %s", name, got, time.Since(start), tc.want)
				}
			}
			time.Sleep(time.Minute)
			if got := leases.MinDuration(); got != 0 {
				t.Errorf("%s: MinDuration() = %s after the recovery, want 0", name, got)
			}
		})
	}
}
