// Package leaseclient sends the election's requests to the API server. Start with New.
package leaseclient

import (
	"fmt"
	"net"
	"time"

	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/election/timedleases"
)

// New returns a dedicated client for the namespace's Leases. It has no rate limit and shares
// no connection with other clients, so their traffic cannot delay a renewal.
//
// It uses HTTP/1.1, where a connection carries one request at a time, so a dead connection
// costs one request. HTTP/2 would keep the connection until its pings fail, after 45 s in
// client-go.
func New(config *rest.Config, namespace string, leaseDuration time.Duration) (election.Leases, error) {
	config = rest.CopyConfig(config)
	dialer := &net.Dialer{
		// A connection that is too late for its request serves a later one.
		Timeout: timedleases.MaxRequestTime,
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
