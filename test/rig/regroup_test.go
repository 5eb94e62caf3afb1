//go:build rig

package rig

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestChangingTheNumberOfGroups follows the sizing guide on three nodes, which also have a Service's pods.
func TestChangingTheNumberOfGroups(t *testing.T) {
	rigtest.Long(t)
	const serviceVIP = "192.168.11.250"
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		services := v1alpha1.AllowRule{Name: "shop", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{serviceVIP}}
		spec.Allow[0].Services = v1alpha1.ServicesNever
		spec.Allow = append(spec.Allow, services)
	})}
	pods := map[string]*rigtest.Node{}
	for i := range 3 {
		pods[fmt.Sprint("shop-", i)] = p.AddDirector(t)
	}
	p.Directors[0].Manager.Start(t)
	serveService(t, p.Rig, "shop", serviceVIP, pods)
	addresses := []string{serviceVIP + ":8000"}
	for group, vip := range groupVIPs {
		p.Serve(t, rigtest.Web(fmt.Sprint("group-", group), vip))
		addresses = append(addresses, rigtest.HTTP(vip))
	}
	for _, groups := range []int{6, 3} {
		p.AwaitCandidates(t)
		p.keepsServing(t, addresses, func() {
			rigtest.FollowGuide(t, rigtest.SizingGuide, "groups", fmt.Sprint("COUNT=", groups))
			p.awaitShares(t, fmt.Sprintf("%d/%d groups", groups/3, groups))
		})
	}
}

func (p pool) awaitShares(t *testing.T, want string) {
	t.Helper()
	rigtest.Eventually(t, 5*time.Minute, func() error {
		for _, node := range p.Directors {
			if display := node.DirectorStatus(t).Display; display == nil || display.Active != want {
				return fmt.Errorf("%s shows %+v, want %s", node, display, want)
			}
		}
		return nil
	})
}

// keepsServing runs an event while each address has idle, busy and new connections.
func (p pool) keepsServing(t *testing.T, addresses []string, event func()) {
	t.Helper()
	ctx, stopProbing := context.WithCancel(t.Context())
	defer stopProbing()
	var checks []func()
	for _, address := range addresses {
		idle := p.Hold(t, address, openConnections)
		lost := p.Hold(t, address, 4).StartProbing(ctx, time.Second, rigtest.SlowResponse)
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: address, Rate: 10})
		checks = append(checks, func() {
			sum := stop()
			t.Logf("%s: %d of %d requests failed, for %s", address, sum.Failed, sum.Requests, sum.Outage)
			wantRecovery(t, sum, takeoverBound)
			wantAlive(t, address, idle)
			if failures := lost(); len(failures) > 0 {
				t.Errorf("busy connections to %s were lost: %v", address, failures)
			}
		})
	}
	time.Sleep(syncDelay)
	event()
	time.Sleep(2 * time.Second)
	stopProbing()
	for _, check := range checks {
		check()
	}
}
