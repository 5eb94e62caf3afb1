//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestFalseSuspicion(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	active, standby := p.roles(t)

	t.Run("5% packet loss moves nothing", func(t *testing.T) {
		for _, node := range p.Directors {
			rigtest.Sh(t, node.Name, "tc qdisc add dev eth0 root netem loss 5%")
			t.Cleanup(func() { rigtest.Sh(t, node.Name, "tc qdisc del dev eth0 root") })
		}
		p.wantStableRoles(t, func() { time.Sleep(90 * time.Second) })
	})

	t.Run("the holder announces again if the standby's write fails", func(t *testing.T) {
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(webVIP), 1))
		// The standby keeps its watch, but cannot send a request.
		addTable(t, standby.Name, "api", `type filter hook output priority 0; oifname "eth1" tcp flags psh drop`)
		// The holder misses the standby's announcements, and the standby hears nothing from the holder for a moment.
		rigtest.Sh(t, active.Name, `nft 'table netdev fault {
			set cut { type ifname; timeout 500ms; elements = { "eth0" }; }
			chain out { type filter hook egress device eth0 priority 0; oifname @cut drop; }
			chain in { type filter hook ingress device eth0 priority -10; arp saddr ip `+webVIP+` drop; }
		}'`)
		time.Sleep(2 * time.Second)
		if len(standby.Transitions(t, "HolderDead")) == 0 || p.Holder(t, 0) != active {
			t.Fatalf("want an announcement without the Lease, got the transitions %v", standby.Transitions(t))
		}
		awaitOutput(t, time.Second, network.Client, "ip neighbor show "+webVIP, active.MAC, true)
	})
}

// Without connection sync, every connection is as unknown to the successor as a young one is with it.
func TestConnectionsAfterFalseTakeover(t *testing.T) {
	rigtest.Long(t)
	const count = 20
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	p.settle(t)
	for _, synced := range []bool{true, false} {
		if !synced {
			p.PatchPool(t, `{"spec":{"connectionSync":{"mode":"Disabled"}}}`)
			time.Sleep(10 * time.Second)
		}
		active, standby := p.roles(t)
		idle, busy := p.Hold(t, rigtest.HTTP(webVIP), count), p.Hold(t, rigtest.HTTP(webVIP), count)
		time.Sleep(4 * time.Second)
		resume := active.Director.Pause(t)
		heal := active.Cut(t, network.All)
		p.AwaitHolder(t, standby)
		time.Sleep(500 * time.Millisecond)
		busyEnded := busy.Probe(rigtest.SlowResponse)
		heal()
		resume()
		time.Sleep(2 * time.Second)
		idleEnded := idle.Probe(rigtest.SlowResponse)
		t.Logf("synced %t: of %d connections each, %d ended that sent during the pause, and %d that did not",
			synced, count, len(busyEnded), len(idleEnded))
		if synced && len(busyEnded) > 0 {
			t.Errorf("synced connections ended: %v", busyEnded)
		}
		if len(idleEnded) > 0 {
			t.Errorf("idle connections ended: %v", idleEnded)
		}
	}
}
