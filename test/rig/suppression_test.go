//go:build rig

package rig

import (
	"context"
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	dropEcho      = `type filter hook input priority 0; icmp type echo-request drop; icmpv6 type echo-request drop`
	dropDirectors = `type filter hook prerouting priority -400; ip saddr 192.168.11.21-192.168.11.23 drop`
)

func (p pool) suppressARP(t *testing.T) {
	t.Helper()
	hosts := network.Outside()
	for _, node := range p.Directors {
		hosts = append(hosts, node.Host)
	}
	rigtest.Must(t, network.SuppressARP(t.Context(), hosts...))
}

// lostAfter sends UDP requests across an event, and returns how long after it the last lost one started, or 0.
func lostAfter(t *testing.T, address string, watch time.Duration, event func()) (last time.Duration) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	options := load.Options{Address: address, Network: "udp", Rate: 20, Timeout: 2 * time.Second, Dial: network.Dial(network.Client)}
	recorder, wait := load.Start(ctx, options)
	time.Sleep(time.Second)
	event()
	began := time.Now()
	time.Sleep(watch)
	cancel()
	wait()
	for since := time.Duration(0); load.Summarize(recorder.Results(began.Add(since), time.Now())).Failed > 0; last = since {
		since += 50 * time.Millisecond
	}
	t.Logf("%s lost requests for %s", address, last)
	return last
}

// wantLossWithin disconnects a host, and requires that requests fail, but only within a bound.
func wantLossWithin(t *testing.T, address string, bound time.Duration, host string, partition network.Partition) {
	t.Helper()
	t.Cleanup(func() { rigtest.Must(t, network.Heal(host)) })
	limit := max(bound, guaranteed(bound))
	lost := lostAfter(t, address, limit+3*time.Second, func() { rigtest.Must(t, network.Cut(t.Context(), host, partition)) })
	if lost == 0 || lost > limit {
		t.Errorf("requests failed for %s, want some, for at most %s", lost, limit)
	}
}

func withUDP(spec *v1alpha1.VirtualServerSpec) {
	spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
}

// settle waits until all directors hear each other, and have forgotten an earlier failure.
func (p pool) settle(t *testing.T) (active *rigtest.Node) {
	t.Helper()
	p.AwaitCandidates(t)
	p.awaitGossip(t, len(p.Directors)-1)
	time.Sleep(6 * time.Second)
	return p.awaitSingleAnnouncer(t)
}

func TestDirectorsBehindARPSuppression(t *testing.T) {
	p := pool{rigtest.New(t)}
	p.suppressARP(t)
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP, withUDP))
	dies := func(t *testing.T, active *rigtest.Node) {
		t.Helper()
		wantLossWithin(t, rigtest.HTTP(webVIP), takeoverBound, active.Name, network.All)
		rigtest.Sh(t, network.Client, "ip neigh flush all; busybox ping -c 1 -W 1 "+active.IP()+" || true")
		awaitOutput(t, 0, network.Client, "ip neigh show "+active.IP(), active.MAC, true)
	}
	t.Run("a blocked gossip port moves nothing", func(t *testing.T) {
		active := p.settle(t)
		p.wantStableRoles(t, func() {
			active.Cut(t, network.Gossip)
			time.Sleep(5 * time.Second)
		})
	})
	t.Run("the active director dies", func(t *testing.T) { dies(t, p.settle(t)) })
	t.Run("it dies without the API server", func(t *testing.T) {
		active := p.settle(t)
		for _, node := range p.Directors {
			node.Cut(t, network.API)
		}
		time.Sleep(2 * leaseDuration)
		dies(t, active)
	})
	t.Run("a successor disarms the kernel of a dead process", func(t *testing.T) {
		rigtest.Long(t)
		const armed = "nft list set netdev lvs-operator-failstatic-eth0 armed4"
		active := p.settle(t)
		awaitOutput(t, time.Minute, active.Name, armed, webVIP, true)
		active.Director.Kill(t)
		defer active.Director.Start(t)
		awaitOutput(t, 20*time.Second, active.Name, armed, webVIP, false)
	})
	t.Run("one of three", func(t *testing.T) {
		rigtest.Long(t)
		p.AddDirector(t)
		t.Run("is heard by a peer", func(t *testing.T) {
			active := p.settle(t)
			p.wantStableRoles(t, func() {
				other := p.Directors[(slices.Index(p.Directors, active)+1)%3]
				addTable(t, active.Name, "firewall", "type filter hook input priority 0; ether saddr "+other.MAC+" drop")
				addTable(t, other.Name, "firewall", "type filter hook input priority 0; ether saddr "+active.MAC+" drop")
				time.Sleep(8 * time.Second)
			})
		})
		t.Run("dies", func(t *testing.T) { dies(t, p.settle(t)) })
	})
}

func TestWorkersBehindARPSuppression(t *testing.T) {
	rigtest.Long(t)
	const nodeBound = 3 * time.Second
	p := pool{rigtest.NewEmpty(t)}
	p.suppressARP(t)
	director := p.AddDirector(t)
	labels := map[string]string{"app": "web"}
	workers := []*rigtest.Node{p.AddNode(t, network.Worker(1), nil), p.AddNode(t, network.Worker(2), nil)}
	addTable(t, workers[1].Name, "echo", dropEcho)
	for _, worker := range workers {
		worker.Agent.Start(t)
		worker.AddDualStackPod(t, "pod-"+worker.Name, labels)
	}
	p.Create(t, rigtest.Web("web", webVIP, withUDP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Addresses = append(spec.Addresses, webVIP6)
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	}))
	run := func(name string, scenario func(*testing.T)) {
		p.AwaitReady(t, "web")
		director.AwaitRealServers(t, webVIP, 2)
		director.AwaitRealServers(t, webVIP6, 2)
		time.Sleep(3 * time.Second)
		t.Run(name, scenario)
	}
	for _, vip := range []string{webVIP, webVIP6} {
		for _, worker := range workers {
			run(worker.Name+" dies for "+vip, func(t *testing.T) { wantLossWithin(t, rigtest.HTTP(vip), nodeBound, worker.Name, network.LAN) })
		}
	}
	run("a new rule for ICMP removes no node", func(t *testing.T) {
		addTable(t, workers[0].Name, "echo", dropEcho)
		time.Sleep(nodeBound)
		wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{"pod-worker1": 3, "pod-worker2": 3})
	})
	run("a new firewall does not remove all nodes", func(t *testing.T) {
		lost := lostAfter(t, rigtest.HTTP(webVIP), 2*nodeBound, func() {
			for _, worker := range workers {
				addTable(t, worker.Name, "firewall", dropDirectors)
			}
		})
		if lost > 0 {
			t.Error("requests failed")
		}
		if status := p.VirtualServer(t, "web").Status; meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) {
			t.Errorf("the VirtualServer is Ready, although its nodes may be dead: %+v", status)
		}
	})
}

// TestSilentWorkerThatLives blocks the probes of one worker, but not its clients.
func TestSilentWorkerThatLives(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.NewEmpty(t)}
	p.suppressARP(t)
	director := p.AddDirector(t)
	labels := map[string]string{"app": "web"}
	for i := range 2 {
		worker := p.AddNode(t, network.Worker(i+1), nil)
		worker.Agent.Start(t)
		worker.AddDualStackPod(t, "pod-"+worker.Name, labels)
	}
	p.Create(t, rigtest.Web("web", webVIP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	}))
	p.AwaitReady(t, "web")
	p.AddDirector(t)
	silence := func(t *testing.T, rule string) {
		p.settle(t)
		director.AwaitRealServers(t, webVIP, 2)
		addTable(t, "worker1", "firewall", rule)
		director.AwaitRealServers(t, webVIP, 1)
	}
	t.Run("it answers the other director", func(t *testing.T) {
		silence(t, `type filter hook prerouting priority -400; ip saddr 192.168.11.21 drop`)
		director.AwaitRealServers(t, webVIP, 2)
		wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{"pod-worker1": 3, "pod-worker2": 3})
	})
	t.Run("its kubelet renews its Lease", func(t *testing.T) {
		lease := &coordinationv1.Lease{Namespace: corev1.NamespaceNodeLease, Name: "worker1"}
		lease.Spec.RenewTime = new(metav1.NowMicro())
		p.Create(t, lease)
		silence(t, dropDirectors)
		time.Sleep(5 * time.Second)
		wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{"pod-worker2": 6})
		lease.Spec.RenewTime = new(metav1.NowMicro())
		rigtest.Must(t, p.API.Update(t.Context(), lease))
		director.AwaitRealServers(t, webVIP, 2)
		wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{"pod-worker1": 3, "pod-worker2": 3})
	})
}
