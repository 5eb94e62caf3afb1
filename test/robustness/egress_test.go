//go:build rig

package robustness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

func allowEgress(spec *v1alpha1.DirectorPoolSpec) {
	objects.AllowEgress(spec)
	spec.BGP.Ranges = []v1alpha1.BGPRange{{Addresses: convert[v1alpha1.AddressRange](vips[robustness.Node]), Withdraw: v1alpha1.WithdrawNever}}
}

// startEgress connects from pods to a server on the client's host, whose neighbor entries expire.
func (c *clients) startEgress(ctx context.Context, t *testing.T, s *site) {
	addresses := []string{"192.168.11.10", "fd00:11::10"}
	startServer(t, network.Client, "", addresses)
	for _, service := range []robustness.Service{robustness.DirectorEgress, robustness.WorkerEgress} {
		pod := s.pods[service.Servers()[0]].host
		c.send(ctx, &c.history.Requests, 2*requestInterval, pod, service, addresses, "tcp", "udp")
		for _, address := range addresses {
			c.running.Go(func() { c.hold(ctx, pod, service, address) })
		}
	}
}

// connectFor is like connect. For egress, it fails unless the server sees a VIP, and returns the pod's node.
func (c *clients) connectFor(service robustness.Service, host, protocol, address string) (net.Conn, string, error) {
	conn, answer, err := c.connect(host, protocol, address)
	if err != nil || !service.IsEgress() {
		return conn, answer, err
	}
	if !slices.Contains(vips[robustness.Node], answer) {
		return nil, "", errors.Join(fmt.Errorf("the server sees %s", answer), conn.Close())
	}
	return conn, service.Servers()[0], nil
}
