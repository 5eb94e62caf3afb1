//go:build rig

package rig

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestSlowAPIServer(t *testing.T) {
	rigtest.Long(t)
	p := newPair(t)
	active, standby := p.roles(t)
	configured := *p.Lease(t, 0).Spec.LeaseDurationSeconds
	heal := func() { rigtest.Must(t, network.ImpairAPI(context.Background(), "")) }
	t.Cleanup(heal)
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 10})
	p.wantStableRoles(t, func() {
		rigtest.Must(t, network.ImpairAPI(t.Context(), "delay 2s", active.Host, standby.Host))
		time.Sleep(30 * time.Second)
		start := time.Now()
		p.Serve(t, rigtest.Web("new", "192.168.11.220"))
		t.Logf("a new VirtualServer was Ready after %s", time.Since(start))
		lease := p.Lease(t, 0).Spec
		if age := time.Since(lease.RenewTime.Time); age > time.Duration(*lease.LeaseDurationSeconds)*time.Second {
			t.Errorf("the Lease of %d s was last renewed %s ago", *lease.LeaseDurationSeconds, age)
		}
		heal()
		rigtest.Eventually(t, time.Minute, func() error {
			if got := *p.Lease(t, 0).Spec.LeaseDurationSeconds; got != configured {
				return fmt.Errorf("the Lease lasts %d s, want %d", got, configured)
			}
			return nil
		})
	})
	wantNoFailures(t, stop())
}
