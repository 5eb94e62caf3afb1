//go:build rig

package rig

import (
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestHostWithoutTheVIP has hosts that pass the default check of their own address.
func TestHostWithoutTheVIP(t *testing.T) {
	rigtest.Long(t)
	const guardedVIP = "192.168.11.203"
	r := rigtest.New(t)
	director := r.AddDirector(t)
	cases := []missingVIP{
		{name: "wrr", vip: "192.168.11.200", host: rigtest.RS2IP, scheduler: "wrr", hadVIP: true},
		{name: "wlc", vip: "192.168.11.201", host: rigtest.RS2IP, scheduler: "wlc", hadVIP: true},
		{name: "ipv6", vip: "fd00:11::200", host: rigtest.RS2IPv6, scheduler: "wrr", hadVIP: true},
		{name: "never", vip: "192.168.11.202", host: rigtest.RS2IP, scheduler: "wrr"},
	}
	for _, host := range []string{network.RS1, network.RS2} {
		rigtest.Sh(t, host, "nft 'table ip clients { chain in { type filter hook input priority 0; "+
			"ip saddr "+director.IP()+" ip daddr "+guardedVIP+" drop; }; }'")
	}
	servers := []*v1alpha1.VirtualServer{rigtest.Web("guarded", guardedVIP)}
	for _, c := range cases {
		servers = append(servers, rigtest.Web(c.name, c.vip, func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = c.scheduler }))
	}
	r.Serve(t, servers...)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) { c.ejectsAndRestores(t, r) })
	}

	t.Run("firewalls admit only clients on the VIP", func(t *testing.T) {
		const ejections = "lvs_director_ejections_total"
		before := director.Director.Metrics(t)[ejections]
		// The handshakes of the far client now fail on one host, which raises a suspicion whenever it tries.
		rigtest.Sh(t, network.RS2, "nft add rule ip clients in ip saddr 192.168.12.0/24 drop")
		stopFar := rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(guardedVIP), Rate: 5})
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(guardedVIP), Rate: 2})
		time.Sleep(8 * time.Second)
		wantNoFailures(t, stop())
		if stopFar().Failed == 0 {
			t.Error("no handshake failed, so no host was under suspicion")
		}
		if more := director.Director.Metrics(t)[ejections] - before; more > 0 {
			t.Errorf("healthy hosts were ejected %v times", more)
		}
	})
}

// missingVIP is a VirtualServer whose second host loses the VIP.
type missingVIP struct {
	name, vip, host string
	scheduler       v1alpha1.Scheduler
	// hadVIP means that the host serves clients first.
	hadVIP bool
}

func (c missingVIP) ejectsAndRestores(t *testing.T, r *rigtest.Rig) {
	address := rigtest.HTTP(c.vip)
	if c.hadVIP {
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: address, Rate: 10})
		time.Sleep(2 * time.Second)
		wantNoFailures(t, stop())
	}
	rigtest.Sh(t, network.RS2, "ip address flush dev lo to "+c.vip)
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: address, Rate: 10})
	wantReason(t, awaitServerState(t, r, c.name, c.host, v1alpha1.ObservedDown), "ejected", "lacks the VIP")
	stop()

	// The far client has no IPVS entries that lead to the ejected host.
	stop = rigtest.Traffic(t, network.Far, load.Options{Address: address, Rate: 10})
	time.Sleep(3 * time.Second)
	wantNoFailures(t, stop())

	rigtest.AddVIP(t, network.RS2, c.vip)
	// The limit is below the time after which an ejection can end without an answer.
	rigtest.Eventually(t, 15*time.Second, func() error {
		if counts := r.VirtualServer(t, c.name).Status.RealServerCounts; counts.Ready != counts.Total {
			return fmt.Errorf("the host has not returned: %+v", counts)
		}
		return nil
	})
	// With wlc, the failed handshakes still count as the host's connections.
	if c.scheduler == "wrr" {
		wantAnswers(t, address, map[string]int{network.RS1: 3, network.RS2: 6})
	}
}
