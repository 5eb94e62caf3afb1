package election

import (
	"context"
	"fmt"
	"net"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
)

// Leases is the part of client-go's LeaseInterface that an Elector uses.
type Leases interface {
	Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error)
	Create(ctx context.Context, lease *coordinationv1.Lease, options metav1.CreateOptions) (*coordinationv1.Lease, error)
	Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error)
	Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error)
}

// NewLeases returns a dedicated client for the namespace's Leases. It has no rate limit and shares
// no connection with other clients, so their traffic cannot delay a renewal.
//
// It uses HTTP/1.1, where a connection carries one request at a time, so a dead connection
// costs one request. HTTP/2 would keep the connection until its pings fail, after 45 s in
// client-go.
func NewLeases(config *rest.Config, namespace string, leaseDuration time.Duration) (Leases, error) {
	config = rest.CopyConfig(config)
	dialer := &net.Dialer{
		// A connection that is too late for its request serves a later one.
		Timeout: maxRequestTime,
		KeepAliveConfig: net.KeepAliveConfig{
			Enable: true, Idle: leaseDuration, Interval: leaseDuration / 3, Count: 6,
		},
	}
	// client-go shares transports between equal configurations. A custom dialer prevents that.
	config.Dial = dialer.DialContext
	config.NextProtos = []string{"http/1.1"}
	config.QPS = -1
	rest.AddUserAgent(config, "elector")

	client, err := coordinationclient.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("creating the Lease client: %w", err)
	}
	return client.Leases(namespace), nil
}
