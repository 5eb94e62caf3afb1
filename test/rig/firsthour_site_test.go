//go:build rig

package rig

import (
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

type siteKind string

// All sites but oneNode have two directors and a worker.
const (
	twoDirectors  siteKind = "two directors"
	oneNode       siteKind = "one node"
	withBGP       siteKind = "BGP"
	withFlowCache siteKind = "flow cache"
	// allPaths adds a worker behind the router, and a gateway for NAT.
	allPaths siteKind = "paths"
)

const supportGateway = "192.168.11.250"

// supportSite is the cluster that the cases of TestFirstHour share.
type supportSite struct {
	pool
	kind  siteKind
	nodes []*rigtest.Node
	// worker runs the manager. On one node, it is also the director.
	worker, routedWorker *rigtest.Node
	// addingPod serializes the allocation of pod addresses.
	addingPod sync.Mutex
}

func newSupportSite(t *testing.T, kind siteKind) *supportSite {
	s := &supportSite{kind: kind}
	s.Rig = rigtest.NewEmpty(t, quickSync, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{
			Name:        "services",
			Services:    v1alpha1.ServicesAutomatic,
			Addresses:   []v1alpha1.AddressRange{"192.168.11.200-192.168.11.249", "fd00:11::200-fd00:11::249"},
			RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "192.168.12.0/24"},
		}}
		if kind == withBGP {
			spec.BGP = rigtest.GuideBGP(t)
			spec.Allow[0].Addresses = append(spec.Allow[0].Addresses, "203.0.113.0/24")
		}
		if kind == allPaths {
			spec.Gateways = []v1alpha1.Gateway{{Address: supportGateway}}
		}
	})
	if kind == withBGP {
		s.Create(t, bgpSecret())
		rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	}
	s.addNodes(t)
	for _, node := range s.nodes {
		node.FlowCache = node.FlowCache || kind == withFlowCache
		node.Agent.Start(t)
	}
	for _, node := range s.Directors {
		node.Director.Start(t)
	}
	s.worker.Manager.Start(t)
	s.worker.Manager.AwaitReady(t)
	s.AwaitCandidates(t)
	return s
}

func (s *supportSite) addNodes(t *testing.T) {
	s.worker = s.AddDirectorNode(t)
	s.nodes = []*rigtest.Node{s.worker}
	if s.kind != oneNode {
		s.worker = s.AddNode(t, network.Worker(1), nil)
		s.nodes = append(s.nodes, s.AddDirectorNode(t), s.worker)
	}
	if s.kind == allPaths {
		s.routedWorker = s.AddNode(t, network.Worker(2).BehindRouter(), nil)
		s.nodes = append(s.nodes, s.routedWorker)
	}
}

func (s *supportSite) addPod(t *testing.T, node *rigtest.Node, name string, ipv6 bool) *corev1.Pod {
	s.addingPod.Lock()
	defer s.addingPod.Unlock()
	labels := map[string]string{"app": name}
	if ipv6 {
		return node.AddDualStackPod(t, name, labels)
	}
	return node.AddPod(t, name, labels)
}
