//go:build rig

package rig

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// cacheSite has one path for each family and each of DR, NAT, a worker's pod and the active director's pod.
type cacheSite struct {
	pool
	active, worker *rigtest.Node
	nodes          []*rigtest.Node
	paths          []cachedPath
	streams        []stream
}

func newCacheSite(t *testing.T, uplink network.Uplink) *cacheSite {
	t.Helper()
	s := &cacheSite{pool: newNATPair(t, uplink, uplink)}
	worker := network.Worker(1)
	worker.Uplink = uplink
	s.worker = s.AddNode(t, worker, nil)
	s.nodes = append([]*rigtest.Node{s.worker}, s.Directors...)
	s.AwaitCandidates(t)
	s.active, _ = s.roles(t)
	for _, node := range s.nodes {
		enabled := node.FlowCache
		node.FlowCache = false
		node.Agent.Start(t)
		if enabled {
			node.Agent.Replace(t)
		}
	}
	remote := s.worker.AddDualStackPod(t, "remote-pod", map[string]string{"app": "remote-pod"})
	local := s.active.AddDualStackPod(t, "local-pod", map[string]string{"app": "local-pod"})
	for i, f := range natFamilies {
		rigtest.AddVIP(t, network.RS1, f.lan+"200")
		s.addPath(t, f, "200", network.RS1, f.lan+"200", v1alpha1.ForwardingMethodDR)
		s.addPath(t, f, "201", back1, f.back+"11", v1alpha1.ForwardingMethodNAT)
		s.addPath(t, f, "202", remote.Name, remote.Status.PodIPs[i].IP, v1alpha1.ForwardingMethodNode)
		s.addPath(t, f, "203", local.Name, local.Status.PodIPs[i].IP, v1alpha1.ForwardingMethodNode)
	}
	for _, p := range s.paths {
		s.AwaitReady(t, p.name)
	}
	s.awaitSynced(t)
	return s
}

// addPath serves the VIP that ends in vip from a host, which listens on an address.
func (s *cacheSite) addPath(t *testing.T, f natFamily, vip, host, address string, method v1alpha1.ForwardingMethod) {
	t.Helper()
	vs := rigtest.Web(f.name+"-"+host, f.lan+vip)
	vs.Spec.Ports = []v1alpha1.Port{{Port: echoPort}, {Port: echoPort, Protocol: v1alpha1.ProtocolUDP}}
	vs.Spec.ForwardingMethod = method
	vs.Spec.HealthChecks = nil
	vs.Spec.RealServers = vs.Spec.RealServers[:1]
	if method == v1alpha1.ForwardingMethodNAT {
		vs.Spec.RealServers[0].Address = v1alpha1.IPAddress(address)
	}
	if method == v1alpha1.ForwardingMethodNode {
		vs.Spec.RealServers = nil
		vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": host}}
	}
	s.Create(t, vs)
	server := netip.AddrPortFrom(netip.MustParseAddr(address), echoPort)
	p := cachedPath{name: vs.Name, vip: netip.AddrPortFrom(netip.MustParseAddr(f.lan+vip), echoPort)}
	p.client = listenUDP(t, network.Client, netip.MustParseAddrPort(f.at("10", "0")))
	p.server = listenUDP(t, host, server)
	rigtest.Must(t, network.Do(host, func() (err error) {
		p.listener, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(server))
		return err
	}))
	t.Cleanup(func() { _ = p.listener.Close() })
	s.paths = append(s.paths, p)
}

// send uses all paths, with a new connection and with all earlier ones.
func (s *cacheSite) send(t *testing.T) map[string][]string {
	t.Helper()
	arrived := map[string][]string{}
	for _, p := range s.paths {
		arrived[p.name] = p.sendDatagrams(t)
		s.streams = append(s.streams, p.connect(t))
	}
	s.exchange(t)
	return arrived
}

func (s *cacheSite) exchange(t *testing.T) {
	t.Helper()
	for _, open := range s.streams {
		open.exchange(t)
	}
}

// restartAgents kills the agents, and waits until their successors have enabled or removed the cache.
func (s *cacheSite) restartAgents(t *testing.T, enabled bool) {
	t.Helper()
	for _, node := range s.nodes {
		node.Agent.Kill(t)
		s.exchange(t)
		node.FlowCache = enabled
		node.Agent.Start(t)
		awaitOutput(t, time.Minute, node.Name, "tc qdisc", "clsact", enabled)
		rigtest.Eventually(t, time.Minute, func() error {
			var object v1alpha1.RealServerNode
			err := s.API.Get(t.Context(), types.NamespacedName{Name: node.Name}, &object)
			if meta.IsStatusConditionTrue(object.Status.Conditions, v1alpha1.ConditionFlowCache) != enabled {
				return fmt.Errorf("the conditions of %s are %+v", node, object.Status.Conditions)
			}
			return err
		})
	}
}

// udpCounters returns the packet and byte counters of all UDP ports and their servers.
func (s *cacheSite) udpCounters(t *testing.T) (totals, cached map[string]float64) {
	t.Helper()
	time.Sleep(5 * time.Second) // IPVS and the cache publish every 2 s.
	totals, cached = map[string]float64{}, map[string]float64{}
	for _, daemon := range []*rigtest.Daemon{s.active.Director, s.active.Agent, s.worker.Agent} {
		for series, value := range daemon.Metrics(t) {
			switch {
			case !strings.Contains(series, `protocol="UDP"`):
			case strings.Contains(series, "_cached_"):
				cached[series] = value
			case strings.Contains(series, "_received_"), strings.Contains(series, "_sent_"):
				totals[series] = value
			}
		}
	}
	return totals, cached
}

func TestFlowCache(t *testing.T) { testFlowCache(t, "") }

func TestFlowCacheOnBond(t *testing.T) {
	rigtest.Long(t)
	testFlowCache(t, network.Bond)
}

func TestFlowCacheOnVLAN(t *testing.T) {
	rigtest.Long(t)
	testFlowCache(t, network.VLAN)
}

func testFlowCache(t *testing.T, uplink network.Uplink) {
	s := newCacheSite(t, uplink)
	wantEntries := s.endConnections(t, controlPorts, len(endings))
	settings := s.conntrackSettings(t)
	want := s.send(t)
	counted, _ := s.udpCounters(t)
	s.restartAgents(t, true)

	if diff := cmp.Diff(want, s.send(t)); diff != "" {
		t.Errorf("datagrams (-without +with the cache):\n%s", diff)
	}
	totals, cached := s.udpCounters(t)
	for series := range counted {
		counted[series] *= 2
	}
	if diff := cmp.Diff(counted, totals); diff != "" {
		t.Errorf("counters after the same traffic again (-want +got):\n%s", diff)
	}
	if len(cached) != 2*len(s.paths) || slices.Min(slices.Collect(maps.Values(cached))) < seededDatagrams/3 {
		t.Errorf("want hits for each port and each server, got %v", cached)
	}

	if diff := cmp.Diff(wantEntries, s.endConnections(t, cachedPorts, len(endings))); diff != "" {
		t.Errorf("entries of ended connections (-without +with the cache):\n%s", diff)
	}
	if diff := cmp.Diff(settings, s.conntrackSettings(t)); diff != "" {
		t.Errorf("sysctls (-without +with the cache):\n%s", diff)
	}
	s.wantTCPHits(t)

	t.Log("opting out, and narrowing the source ranges")
	s.Patch(t, s.VirtualServer(t, s.paths[2].name), `{"spec":{"flowCache":"Disabled"}}`)
	time.Sleep(3 * time.Second)
	s.paths[2].sendDatagrams(t)
	if _, after := s.udpCounters(t); !maps.Equal(cached, after) {
		t.Errorf("hits after opting out (-before +after):\n%s", cmp.Diff(cached, after))
	}
	s.wantSourceRangesEnforced(t, s.paths[0])

	t.Log("moving the VIPs, and disabling the cache")
	s.exchange(t)
	s.moveVIPs(t)
	s.restartAgents(t, false)
	s.exchange(t)
	for _, open := range s.streams {
		open.shutDown(t)
	}
}

// wantSourceRangesEnforced excludes the client while its flow is cached, and then admits it again.
func (s *cacheSite) wantSourceRangesEnforced(t *testing.T, p cachedPath) {
	t.Helper()
	p.sendDatagrams(t)
	s.Patch(t, s.VirtualServer(t, p.name), `{"spec":{"sourceRanges":["203.0.113.0/24"]}}`)
	rigtest.Eventually(t, 20*time.Second, func() error {
		_, err := p.client.WriteToUDPAddrPort([]byte{0}, p.vip)
		rigtest.Must(t, errors.Join(err, p.server.SetDeadline(time.Now().Add(2*time.Second))))
		if _, err := p.server.Read([]byte{0}); err == nil {
			return errors.New("an excluded client still reaches the server")
		}
		return nil
	})
	s.Patch(t, s.VirtualServer(t, p.name), `{"spec":{"sourceRanges":null}}`)
}
