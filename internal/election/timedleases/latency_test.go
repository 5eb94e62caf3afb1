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

type delayedLeases struct{ election.Leases }

func (delayedLeases) Update(_ context.Context, lease *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	time.Sleep(2 * slowUpdate)
	return lease, nil
}

func TestLeasesAreSlowOnlyWhileAnUpdateIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases, start := &Client{Leases: delayedLeases{}}, time.Now()
		go func() { _, _ = leases.Update(t.Context(), &coordinationv1.Lease{}, metav1.UpdateOptions{}) }()
		for _, want := range []bool{false, true, false} {
			time.Sleep(slowUpdate * 3 / 4)
			if leases.Slow() != want {
				t.Errorf("Slow() = %t after %s, want %t", !want, time.Since(start), want)
			}
		}
	})
}
