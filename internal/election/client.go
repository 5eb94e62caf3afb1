package election

import (
	"context"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// Leases is the part of client-go's LeaseInterface that an Elector uses.
type Leases interface {
	Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error)
	Create(ctx context.Context, lease *coordinationv1.Lease, options metav1.CreateOptions) (*coordinationv1.Lease, error)
	Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error)
	Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error)
}

// Adaptive is implemented by Leases that measure the API server's latency.
type Adaptive interface {
	// MinDuration returns the shortest lease duration that can be renewed in time, or 0.
	MinDuration() time.Duration
}
