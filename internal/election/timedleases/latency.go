package timedleases

import (
	"context"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/internal/election"
)

// slowUpdate is a fifth of the default timeout of a renewal.
const slowUpdate = 200 * time.Millisecond

// Client tracks the updates in flight, so that other writers can back off before a renewal
// times out. It also implements election.Adaptive. It is safe for concurrent use.
type Client struct {
	election.Leases
	// started maps the name of a Lease to the start of its update. An Elector sends one at a time.
	started sync.Map
	meter   latencyMeter
}

// Update implements election.Leases.
func (l *Client) Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	l.started.Store(lease.Name, time.Now())
	defer l.started.Delete(lease.Name)
	return l.measure(ctx, lease.Name, func(ctx context.Context) (*coordinationv1.Lease, error) { return l.Leases.Update(ctx, lease, options) })
}

// Slow reports whether an update has been waiting for the API server for 200 ms.
func (l *Client) Slow() bool {
	for _, value := range l.started.Range {
		if started, _ := value.(time.Time); time.Since(started) >= slowUpdate {
			return true
		}
	}
	return false
}
