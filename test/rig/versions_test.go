//go:build rig

package rig

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// awaitReleasedCapabilities waits until the director and the agent of a node list all capabilities that 0.9.0
// reads. That release turns a feature off when a peer does not list it.
func awaitReleasedCapabilities(t *testing.T, r *rigtest.Rig, node *rigtest.Node) {
	t.Helper()
	ofDirector := []v1alpha1.Capability{"ServiceDNAT", "PortRanges", "FailStatic", "RoutePolicy", "Egress", "ReservedPorts", "ConnectionTransfer"}
	ofAgent := []v1alpha1.Capability{"ServiceDNAT", "PortRanges", "DeliveryProbe"}
	missing := func(want, got []v1alpha1.Capability) []v1alpha1.Capability {
		return slices.DeleteFunc(slices.Clone(want), func(c v1alpha1.Capability) bool { return slices.Contains(got, c) })
	}
	rigtest.Eventually(t, time.Minute, func() error {
		if lacks := missing(ofDirector, node.DirectorStatus(t).Capabilities); len(lacks) > 0 {
			return fmt.Errorf("the director on %s does not list %v", node, lacks)
		}
		var agent v1alpha1.RealServerNode
		rigtest.Must(t, client.IgnoreNotFound(r.API.Get(t.Context(), client.ObjectKey{Name: node.Name}, &agent)))
		if lacks := missing(ofAgent, agent.Status.Capabilities); len(lacks) > 0 {
			return fmt.Errorf("the agent on %s does not list %v", node, lacks)
		}
		return nil
	})
}

// mixedSite is a pool during a rolling update. Each node has a pod with egress, and one of a Service with a port range.
type mixedSite struct {
	egressSite
	rangePods []string
}

// newMixedSite gives each director an agent of the other version. The manager and the worker's agent are those of the
// last release, because that version needs the capabilities of the current one.
func newMixedSite(t *testing.T) mixedSite {
	director, agent, manager := rigtest.Previous(t, "director"), rigtest.Previous(t, "realserver"), rigtest.Previous(t, "manager")
	p := pool{rigtest.New(t, objects.AllowEgress, allowServices)}
	released, current, worker := p.AddDirectorNode(t), p.AddDirectorNode(t), p.AddNode(t, network.Worker(1), nil)
	released.Director.Program, current.Agent.Program = director, agent
	worker.Agent.Program, worker.Manager.Program = agent, manager
	released.Director.Start(t)
	current.Director.Start(t)
	worker.Manager.Start(t)
	s := mixedSite{egressSite: p.addEgress(t, worker, webVIP, webVIP6)}

	var pods []*corev1.Pod
	for _, node := range []*rigtest.Node{released, current, worker} {
		pod := node.AddDualStackPod(t, "rtp-"+node.Name, rtpLabels)
		pods, s.rangePods = append(pods, pod), append(s.rangePods, pod.Name)
	}
	createRangeService(t, p.Rig, pods...)
	for node := range s.pods {
		awaitOutput(t, time.Minute, node.Name, "nft list ruleset", "61-80 : goto", true)
	}
	return s
}

// TestPoolWithBothVersions requires egress, port ranges and fail static, whichever version is active.
func TestPoolWithBothVersions(t *testing.T) {
	rigtest.Long(t)
	s := newMixedSite(t)
	for i, version := range []string{"the last release", "this version"} {
		active, standby := s.Directors[i], s.Directors[1-i]
		s.runWithoutAgreement(t, version+" is active", func(t *testing.T, _ pool) {
			s.survives(t, func() {
				standby.Cordon(t, true)
				s.AwaitHolder(t, active)
				standby.Cordon(t, false)
				s.AwaitCandidates(t)
			})
			s.awaitEgress(t, v1alpha1.ReasonReady)
			rigtest.Eventually(t, time.Minute, func() error { return s.reachRangePods(t) })
			s.survives(t, func() { s.failsStatic(t, active, standby) })
			awaitReleasedCapabilities(t, s.Rig, active)
		})
	}
}

// reachRangePods returns an error unless all requests to the range's last port succeed, and each pod answers some.
func (s mixedSite) reachRangePods(t *testing.T) error {
	for _, f := range natFamilies {
		for _, protocol := range []string{"tcp", "udp"} {
			sender := load.SerialClient{Address: f.at("201", "80"), Network: protocol, Dial: network.Dial(network.Far), Timeout: rigtest.SlowResponse}
			sum := sender.Send(t.Context(), 12)
			if sum.Failed > 0 || !slices.Equal(slices.Sorted(maps.Keys(sum.PerServer)), s.rangePods) {
				return fmt.Errorf("%s to %s: %v answered, want %v; errors: %v", protocol, sender.Address, sum.PerServer, s.rangePods, sum.Errors)
			}
		}
	}
	return nil
}

// failsStatic kills both directors, and starts them again once the active one's kernel has served new neighbors.
func (s mixedSite) failsStatic(t *testing.T, active, standby *rigtest.Node) {
	const rangeVIP = "192.168.11.201"
	awaitOutput(t, 10*time.Second, active.Name, armedVIPs, rangeVIP, true)
	standby.Director.Kill(t)
	active.Director.Kill(t)
	rigtest.Sh(t, network.Router, "ip neigh flush dev eth0")
	rigtest.Must(t, s.reachRangePods(t))
	s.wantVIPs(t)
	if diff := cmp.Diff([]string{active.MAC}, rigtest.Announcers(t, network.Client, "eth0", rangeVIP)); diff != "" {
		t.Errorf("hosts that answer ARP (-want +got):\n%s", diff)
	}
	for _, node := range []*rigtest.Node{active, standby} {
		node.Director.Start(t)
		node.Director.AwaitReady(t)
	}
	s.AwaitCandidates(t)
}
