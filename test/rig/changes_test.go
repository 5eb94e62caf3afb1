//go:build rig

package rig

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestPoolChanges applies under load what the chart's values under pool can change.
func TestPoolChanges(t *testing.T) {
	rigtest.Long(t)
	p := newPair(t)
	p.awaitSynced(t)
	const granted = `"addresses":["192.168.11.200-192.168.11.229","fd00:11::200-fd00:11::220"],"realServers":["192.168.11.0/24","fd00:11::/64"]`
	for _, change := range []string{
		`"interface":{"name":"eth0"}`,
		`"interface":null`,
		`"allow":[{"addresses":["192.168.11.240"]},{` + granted + `}]`,
		`"gateways":[{"address":"192.168.11.250"}]`,
		`"gateways":null`,
		`"election":{"leaseDuration":"5s"}`,
		`"gossip":{"port":7955,"probeInterval":"200ms"}`,
		`"connectionSync":{"port":8849,"syncID":9}`,
		`"connectionSync":{"mode":"Disabled"}`,
		`"connectionSync":{"mode":"Enabled"}`,
		`"bgp":{"localASN":64513,"peers":[{"name":"router","address":"192.168.11.1","asn":64512}]}`,
		`"bgp":null`,
	} {
		t.Run(change[:min(len(change), 36)], func(t *testing.T) {
			p.wantNoLoss(t, func() { p.PatchPool(t, `{"spec":{`+change+`}}`) })
		})
	}
}

// TestDirectorsMoveToTheControlPlane adds controlPlane.address to an installation whose director is a worker.
func TestDirectorsMoveToTheControlPlane(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t)}
	worker := p.AddDirector(t)
	worker.Patch(t, fmt.Sprintf(`{"metadata":{"annotations":{%q:"true"}}}`, v1alpha1.AnnotationChosenDirector))
	successor := p.AddNode(t, network.Director(2), map[string]string{v1alpha1.LabelControlPlane: "", corev1.LabelNodeExcludeBalancers: ""})
	successor.Agent.Start(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	open := p.Hold(t, rigtest.HTTP(webVIP), openConnections)
	wait := open.StartProbing(t.Context(), idlePace, idleResponseTimeout)
	t.Cleanup(func() {
		if lost := wait(); len(lost) > 0 {
			t.Errorf("%d open connections were lost: %v", len(lost), lost[0])
		}
	})
	wantNoFailures(t, underLoad(t, load.Timeout, func() {
		worker.Manager.Flags = []string{"--directors=1", "--director-labels=" + objects.DirectorLabel + "=true", "--control-plane=" + apiEndpoint}
		worker.Manager.Start(t)
		p.awaitChosen(t, successor)
		time.Sleep(10 * time.Second) // The node pulls the image.
		successor.Director.Start(t)
		awaitOutput(t, 3*time.Minute, worker.Name, "ip -br link", "dummy-lvs", false)
	}))
}

// TestControlPlaneSurvivesPartialChanges applies what Argo CD would after a mistake in the values.
func TestControlPlaneSurvivesPartialChanges(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	c.install(t)
	c.AwaitCandidates(t)
	c.awaitSynced(t)
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	survives := func(name string, change func()) {
		t.Log(name)
		stop := connectOften(t, apiEndpoint)
		change()
		time.Sleep(20 * time.Second) // A removal waits 11 s for its confirmation.
		rigtest.Sh(t, network.Client, "ip neigh flush all")
		time.Sleep(2 * time.Second)
		if failing := stop(); failing > 0 {
			t.Fatalf("connections failed for %s", failing)
		}
	}
	survives("another address", func() {
		c.PatchPool(t, `{"spec":{"allow":[{"addresses":["192.168.11.101"]}]}}`)
		for _, node := range c.Directors {
			for _, daemon := range []*rigtest.Daemon{node.Director, node.Agent} {
				daemon.Flags = []string{"--control-plane=192.168.11.101:6443"}
				daemon.Replace(t)
				daemon.AwaitReady(t)
			}
		}
	})
	survives("a selector that matches no node", func() {
		c.PatchPool(t, `{"spec":{"nodeSelector":{"matchLabels":{"zone":"mistyped"}}}}`)
		time.Sleep(5 * time.Second)
		for _, node := range c.Directors {
			node.Director.Stop(t)
		}
	})
	survives("the correction", func() {
		c.PatchPool(t, `{"spec":{"nodeSelector":{"matchLabels":{"zone":null}}}}`)
		for _, node := range c.Directors {
			node.Director.Start(t)
		}
		c.AwaitCandidates(t)
	})
}

// Only the worker is on the network of the first range, so the two directors have different primary interfaces.
func TestRangeThatOnlyWorkersReach(t *testing.T) {
	rigtest.Long(t)
	const serviceVIP = "192.168.10.200"
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Addresses = []v1alpha1.AddressRange{serviceVIP, webVIP}
	})}
	addTrunkSwitch(t)
	for host, number := range map[string]int{network.Client: 10, network.RS1: 135, network.RS2: 138} {
		joinTrunk(t, host, number)
	}
	first := p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP), rigtest.Web("service", serviceVIP))
	worker := p.AddNode(t, network.Director(2), map[string]string{objects.DirectorLabel: "true"})
	p.Directors = append(p.Directors, worker)
	joinTrunk(t, worker.Name, 22)
	worker.Director.Start(t)
	p.AwaitHolder(t, worker)
	first.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, v1alpha1.ReasonLinkDown)
	p.wantStableRoles(t, func() { time.Sleep(time.Minute) })
	p.wantOnlyAnnouncer(t, worker)
	for _, vip := range []string{serviceVIP, webVIP} {
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(vip), 6))
	}
	if got := rigtest.Announcers(t, network.Client, "vlan10", serviceVIP); len(got) != 1 {
		t.Errorf("%q answer for %s, want one host", got, serviceVIP)
	}
	wantShortOutage(t, electionBound, func() {
		worker.PowerOff(t)
		p.AwaitHolder(t, first)
	})
}

// IPVS has no scheduler for some milliseconds during each change.
func TestSchedulerChangeRefusesNobody(t *testing.T) {
	p := pool{rigtest.New(t)}
	node := p.AddDirector(t)
	vs := rigtest.Web("web", webVIP)
	p.Serve(t, vs)
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 100, Timeout: 10 * time.Second})
	for _, scheduler := range slices.Repeat([]string{"mh", "wrr"}, 5) {
		p.Patch(t, vs, `{"spec":{"scheduler":"`+scheduler+`"}}`)
		awaitOutput(t, 10*time.Second, node.Name, "ipvsadm -Sn", "-s "+scheduler, true)
	}
	wantNoFailures(t, stop())
}
