//go:build rig

package rig

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestDirectorCutOffFromServers(t *testing.T) {
	rigtest.Long(t)
	const cutOffBound = 10 * time.Second
	p := pool{rigtest.New(t)}
	p.PatchPool(t, `{"spec":{"election":{"preemption":{"delay":"2s"},`+
		`"priorities":[{"nodeSelector":{"matchLabels":{"preferred":"yes"}},"priority":10}]}}}`)
	preferred := p.AddDirector(t)
	preferred.Label(t, "preferred", "yes")
	standby := p.AddDirector(t)
	only := func(server int) func(*v1alpha1.VirtualServerSpec) {
		return func(spec *v1alpha1.VirtualServerSpec) { spec.RealServers = spec.RealServers[server : server+1] }
	}
	p.Serve(t, rigtest.Web("web", webVIP, withUDP, only(0)), rigtest.Web("other", webVIP6, only(1)))
	p.AwaitHolder(t, preferred)
	p.settle(t)
	t.Run("a flapping server moves nothing", func(t *testing.T) {
		p.wantStableRoles(t, func() {
			for _, down := range []time.Duration{3, 4, 12} {
				rigtest.Must(t, network.Cut(t.Context(), network.RS1, network.LAN))
				time.Sleep(down * time.Second)
				rigtest.Must(t, network.Heal(network.RS1))
				time.Sleep(2 * time.Second)
			}
		})
	})
	t.Run("a check that fails on one director moves nothing", func(t *testing.T) {
		addTable(t, network.RS1, "check", "type filter hook input priority 0; ip saddr "+preferred.IP()+" tcp dport 80 reject")
		p.wantStableRoles(t, func() { time.Sleep(cutOffBound + 2*time.Second) })
	})
	p.AwaitReady(t, "web")
	t.Run("the standby serves", func(t *testing.T) {
		wantLossWithin(t, rigtest.HTTP(webVIP), cutOffBound, preferred.Name, network.Servers)
		preferred.Director.AwaitMetric(t, time.Second, "lvs_director_cut_off_vips", 2)
	})
	t.Run("preemption waits for the hold-down", func(t *testing.T) {
		p.wantStableRoles(t, func() { time.Sleep(45 * time.Second) })
		p.AwaitHolder(t, preferred)
	})
	t.Run("a standby that lacks another VIP's server gets nothing", func(t *testing.T) {
		p.settle(t)
		p.wantStableRoles(t, func() {
			addTable(t, network.RS2, "cut", "type filter hook input priority 0; ether saddr "+standby.MAC+" drop")
			addTable(t, network.RS1, "cut", "type filter hook input priority 0; ether saddr "+preferred.MAC+" drop")
			preferred.Director.AwaitMetric(t, time.Minute, "lvs_director_cut_off_vips", 1)
			time.Sleep(6 * time.Second)
		})
	})
}

func TestDirectorLosesICMPOrItsRoute(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP, func(spec *v1alpha1.VirtualServerSpec) { spec.RealServers = spec.RealServers[:1] }))
	active := p.settle(t)
	t.Run("a server that echoes only the standby moves nothing", func(t *testing.T) {
		addTable(t, network.RS1, "loss", "type filter hook input priority 0; ip saddr "+active.IP()+" icmp type echo-request drop")
		p.wantStableRoles(t, func() { time.Sleep(12 * time.Second) })
	})
	t.Run("a director without a route hands over", func(t *testing.T) {
		active := p.awaitSingleAnnouncer(t)
		ipOn(t, active.Name, "route add unreachable "+rigtest.RS1IP)
		active.Director.AwaitMetric(t, 10*time.Second, "lvs_director_cut_off_vips", 1)
		p.AwaitHolder(t, p.Directors[1-slices.Index(p.Directors, active)])
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(webVIP), 5))
	})
}

func TestFloatingHostDies(t *testing.T) {
	rigtest.Long(t)
	const hostBound = 1500 * time.Millisecond
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	vs := &v1alpha1.VirtualServer{Namespace: metav1.NamespaceDefault}
	rigtest.Decode(t, rigtest.FloatingSample, vs)
	for _, host := range []string{network.RS1, network.RS2} {
		rigtest.AddVIP(t, host, floatingVIP)
	}
	p.Create(t, vs)
	address := rigtest.HTTP(floatingVIP)
	run := func(name string, scenario func(*testing.T)) {
		p.AwaitCondition(t, vs.Name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)
		time.Sleep(8 * time.Second)
		t.Run(name, scenario)
	}
	for name, rule := range map[string]string{
		"lost probes":         `type filter hook input priority 0; icmp type echo-request numgen inc mod 3 != 0 drop`,
		"a new rule for ICMP": dropEcho,
	} {
		run(name, func(t *testing.T) {
			stop := rigtest.Traffic(t, network.Client, load.Options{Address: address, Network: "udp", Rate: 20})
			addTable(t, network.RS1, "loss", rule)
			time.Sleep(6 * time.Second)
			if sum := stop(); sum.PerServer[network.RS2] > 0 || sum.PerServer[network.RS1] == 0 {
				t.Error("the address has moved")
			}
		})
	}
	dies := func(t *testing.T) { wantLossWithin(t, address, hostBound, network.RS1, network.All) }
	run("a power cut", dies)
	p.suppressARP(t)
	run("a power cut behind ARP suppression", dies)
}

func TestTakeoverBetweenVersions(t *testing.T) {
	previous := rigtest.Previous(t, "director")
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	old := p.AddDirector(t)
	old.Director.Program = previous
	old.Director.Crash(t)
	p.Serve(t, rigtest.Web("web", webVIP, withUDP))
	for _, heartbeat := range []string{"null", "null", `"30ms"`, `"30ms"`} {
		p.PatchPool(t, `{"spec":{"gossip":{"heartbeatInterval":`+heartbeat+`}}}`)
		active := p.settle(t)
		t.Run("from "+active.Name+" with heartbeatInterval "+heartbeat, func(t *testing.T) {
			p.wantStableRoles(t, func() {
				time.Sleep(10 * time.Second)
				heal := active.Cut(t, network.Gossip)
				time.Sleep(3 * time.Second)
				heal()
				p.settle(t)
			})
			wantLossWithin(t, rigtest.HTTP(webVIP), takeoverBound, active.Name, network.All)
		})
		if p.awaitSingleAnnouncer(t) == active {
			t.Fatalf("%s is active again", active)
		}
	}
}
