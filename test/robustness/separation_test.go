//go:build rig

package robustness

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// separate cuts off a group of nodes, and adds a VIP. The kernel of a former active director answers for the
// other VIPs, which would hide a Lease on the wrong side.
func (s *site) separate(t *testing.T, e robustness.Event, c *clients) (undo func()) {
	cut := network.SeparateLAN
	if e.Kind == robustness.FailUplink {
		cut = network.SeparateAll
	}
	heal, err := cut(t.Context(), e.Hosts...)
	rigtest.Must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var adding sync.WaitGroup
	adding.Go(func() { s.serveAddedVIPs(ctx, t, c) })
	return func() {
		cancel()
		rigtest.Must(t, heal())
		adding.Wait()
	}
}

// addedGoneAt returns when the directors stop forwarding the last added VIP, or 0.
func addedGoneAt(records []robustness.Record) (at time.Duration) {
	for _, r := range records {
		if r.Separates() {
			at = max(at, r.Undone+programmer.LingerTime)
		}
	}
	return at
}

// serveAddedVIPs creates the service Added and sends it requests, until ctx ends.
func (s *site) serveAddedVIPs(ctx context.Context, t *testing.T, c *clients) {
	if !sleep(ctx, robustness.AddDelay) {
		return
	}
	var added []*v1alpha1.VirtualServer
	for family, servers := range drServers {
		vs := virtualServer(robustness.Added, family, servers...)
		rigtest.Must(t, s.API.Create(t.Context(), vs))
		added = append(added, vs)
	}
	rigtest.Must(t, network.Do(network.Client, forgetVIPs))
	c.send(ctx, &c.history.Requests, requestInterval, network.Client, robustness.Added, vips[robustness.Added], "tcp", "udp")
	<-ctx.Done()
	time.Sleep(robustness.FailStaticBound) // The last requests end.
	for _, vs := range added {
		rigtest.Must(t, s.API.Delete(t.Context(), vs))
	}
}
