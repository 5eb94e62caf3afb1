//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// rackSite has a client in each rack, and the directors with even indexes in the first.
type rackSite struct{ bgpSite }

var rackClients = []string{"client1", "client2"}

func newRackSite(t *testing.T, spine rigtest.SpineProgram) rackSite {
	t.Helper()
	rigtest.Long(t)
	s := rackSite{newBGPSite(t, 0, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.BGP = rigtest.FabricBGP()
		spec.Allow[0].Addresses = append(spec.Allow[0].Addresses, webVIP)
	})}
	s.routers = network.Leaves[:]
	rigtest.StartFabric(t, spine)
	for rack, name := range rackClients {
		rigtest.Must(t, network.Add(t.Context(), network.Plain(name, 12+rack).InRack(rack)))
	}
	return s
}

func (s rackSite) addDirector(t *testing.T) *rigtest.Node {
	t.Helper()
	rack := len(s.Directors) % 2
	labels := map[string]string{objects.DirectorLabel: "true", rigtest.RackLabel: fmt.Sprint(rack)}
	node := s.AddNode(t, network.Director(len(s.Directors)+1).InRack(rack), labels)
	s.Directors = append(s.Directors, node)
	node.Director.Start(t)
	return node
}

// servePods starts a pod on each node, and serves them with mh in both families and with wrr.
func (s rackSite) servePods(t *testing.T, nodes ...*rigtest.Node) {
	t.Helper()
	labels := map[string]string{"app": "web"}
	for i, node := range nodes {
		node.Agent.Start(t)
		node.AddDualStackPod(t, fmt.Sprint("web", i), labels)
	}
	onPods := func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	}
	s.Create(t, rigtest.Web("spread", spreadVIP, onPods, withMaglev))
	s.Create(t, rigtest.Web("spread-ipv6", spreadVIP6, onPods, withMaglev))
	s.Create(t, rigtest.Web("single", singleVIP, onPods))
	s.AwaitReady(t, "single")
	for _, node := range s.Directors {
		node.AwaitRealServers(t, spreadVIP, len(nodes))
		node.AwaitRealServers(t, spreadVIP6, len(nodes))
		node.AwaitCondition(t, v1alpha1.ConditionRoutesAdvertised, v1alpha1.ReasonAdvertised)
	}
	s.awaitForwarders(t, spreadVIP, s.Directors...)
}

// awaitForwarders waits until the leaves send an IPv4 VIP to exactly these directors.
func (s rackSite) awaitForwarders(t *testing.T, vip string, nodes ...*rigtest.Node) {
	t.Helper()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		routes := rigtest.Sh(t, network.Router, "ip route show "+vip+"; ip -n "+network.SecondLeaf+" route show "+vip)
		for _, node := range s.Directors {
			if strings.Contains(routes, "via "+node.IP()+" ") != slices.Contains(nodes, node) {
				return fmt.Errorf("the leaves' routes are %q, want the directors %v", routes, nodes)
			}
		}
		return nil
	})
}

// wantBothRacks checks that clients everywhere reach the pods of both racks.
func wantBothRacks(t *testing.T, vips ...string) {
	t.Helper()
	for _, host := range append([]string{network.Far}, rackClients...) {
		for _, vip := range vips {
			client := load.SerialClient{Address: rigtest.HTTP(vip), Network: "tcp", Dial: network.Dial(host), Timeout: 3 * time.Second}
			if sum := client.Send(t.Context(), 16); len(sum.Errors) > 0 || len(sum.PerServer) != 2 {
				t.Fatalf("from %s to %s: got the answers %v and the errors %v", host, vip, sum.PerServer, sum.Errors)
			}
		}
	}
}

func TestRacksKeepConnections(t *testing.T) {
	s := newRackSite(t, rigtest.FRR)
	s.AwaitHolder(t, s.addDirector(t))
	s.addDirector(t)
	s.addDirector(t)
	s.servePods(t, s.AddNode(t, network.Worker(1).InRack(0), nil), s.AddNode(t, network.Worker(2).InRack(1), nil))
	wantBothRacks(t, spreadVIP, singleVIP)

	t.Run("a director is added", func(t *testing.T) {
		s.keepsConnections(t, spreadAddress, func() {
			s.addDirector(t).AwaitCondition(t, v1alpha1.ConditionRoutesAdvertised, v1alpha1.ReasonAdvertised)
			s.awaitForwarders(t, spreadVIP, s.Directors...)
		})
	})
	active := s.Holder(t, 0)
	neighbor := s.Directors[(slices.Index(s.Directors, active)+2)%4]
	remote := slices.DeleteFunc(s.except(active), func(n *rigtest.Node) bool { return n == neighbor })
	s.awaitForwarders(t, singleVIP, active)
	t.Run("the active director is lost", func(t *testing.T) {
		weighted := s.HoldFrom(t, network.Far, rigtest.HTTP(singleVIP), 10)
		time.Sleep(syncDelay)
		s.keepsConnections(t, spreadAddress, func() {
			active.PowerOff(t)
			s.awaitForwarders(t, spreadVIP, s.except(active)...)
		})
		s.awaitForwarders(t, singleVIP, neighbor)
		if lost := weighted.Probe(rigtest.SlowResponse); len(lost) > 0 {
			t.Errorf("connections with wrr were lost within the rack: %v", lost)
		}
	})
	t.Run("a rack has lost both directors", func(t *testing.T) {
		s.keepsConnections(t, spreadAddress, func() {
			neighbor.PowerOff(t)
			s.awaitForwarders(t, spreadVIP, remote...)
		})
		s.awaitForwarders(t, singleVIP, s.Holder(t, 0))
		wantBothRacks(t, spreadVIP, singleVIP)
	})
}

// The pods are on directors' nodes, which both send and receive tunneled packets.
func TestRacksLoseAWholeRack(t *testing.T) {
	const limit = 900*time.Millisecond + 2*time.Second
	s := newRackSite(t, rigtest.BIRD)
	for range 4 {
		s.addDirector(t)
	}
	s.servePods(t, s.Directors[:2]...)
	wantBothRacks(t, spreadVIP, spreadVIP6, singleVIP)
	wantSource(t, rackClients[1], rigtest.HTTP(singleVIP), "192.168.13.13")
	awaitOutput(t, 0, s.Directors[0].Name, "nft list map inet lvs-operator-pods sizes4", spreadVIP+" : 1440", true)
	rigtest.Sh(t, s.Directors[2].Name, "nft delete table inet lvs-operator-racks")
	awaitOutput(t, 10*time.Second, s.Directors[2].Name, "nft list tables", "lvs-operator-racks", true)

	rack := slices.Index(s.Directors, s.Holder(t, 0)) % 2
	stops := map[string]func() load.Summary{}
	for _, vip := range []string{spreadVIP, singleVIP} {
		stops[vip] = rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(vip), Rate: connectionRate / 2})
	}
	// The spine keeps its carrier, and must rely on BFD.
	rigtest.Sh(t, network.Leaves[rack], "nft 'table inet lost { chain out { type filter hook postrouting priority 0; policy drop; }; }'")
	s.Directors[rack].Cut(t, network.All)
	s.Directors[rack+2].Cut(t, network.All)
	time.Sleep(3 * limit)
	for vip, stop := range stops {
		failing := stop().Failing
		t.Logf("requests to %s failed for %s", vip, failing)
		if failing == 0 || failing > limit {
			t.Errorf("want a recovery within %s", limit)
		}
	}
}

func TestRacksReportWhatNeedsOneNetwork(t *testing.T) {
	s := newRackSite(t, rigtest.BIRD)
	// A withdrawal would hide the route of a director that cannot reach the hosts.
	s.PatchPool(t, `{"spec":{"bgp":{"withdraw":"Never"}}}`)
	home, away := s.addDirector(t), s.addDirector(t)
	away.Cordon(t, true)
	s.AwaitHolder(t, home)
	s.Serve(t, rigtest.Web("hosts", spreadVIP, withMaglev), rigtest.Web("lan", webVIP))
	away.Cordon(t, false)
	home.Cordon(t, true)
	s.AwaitHolder(t, away)
	s.AwaitCondition(t, "lan", v1alpha1.ConditionProgrammed, v1alpha1.ReasonDifferentNetwork)
	awaitLVS(t, "why vs/lan", 1, "DifferentNetwork")
	awaitLVS(t, "why vs/hosts", 1, "NotAdjacent")
	s.awaitForwarders(t, spreadVIP, home)
	wantSource(t, network.Far, spreadAddress, "192.168.12.10")

	t.Run("a restart without the API server", func(t *testing.T) {
		s.Create(t, rigtest.Web("tunneled", singleVIP, func(spec *v1alpha1.VirtualServerSpec) {
			spec.ForwardingMethod = v1alpha1.ForwardingMethodTUN
		}))
		s.awaitForwarders(t, singleVIP, away)
		time.Sleep(checkpointDelay)
		s.StopAPI(t)
		routes := rigtest.BIRDScript(network.SecondLeaf, "show route where from = "+away.IP())
		away.Director.Kill(t)
		awaitOutput(t, time.Minute, network.SecondLeaf, routes, singleVIP, false)
		away.Director.Start(t)
		awaitOutput(t, time.Minute, network.SecondLeaf, routes, singleVIP, true)
		time.Sleep(3 * time.Second) // Each VIP gets its route separately.
		awaitOutput(t, 0, network.SecondLeaf, routes, spreadVIP, false)
	})
}

func TestRacksWithoutTunnels(t *testing.T) {
	s := newRackSite(t, rigtest.BIRD)
	s.AwaitHolder(t, s.addDirector(t))
	s.addDirector(t)
	s.servePods(t, s.AddNode(t, network.Worker(1).InRack(1), nil))
	awaitLVS(t, "status", 0, `RACK`, `director1 .* 0\s`)
	awaitLVS(t, "why vs/single", 0, "the tunnel to worker1 was not tested")
	rigtest.Sh(t, network.Spine, "nft 'table ip acl { chain transit { type filter hook forward priority 0; ip protocol 4 drop; }; }'")
	stop := rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(singleVIP), Rate: 2})
	defer stop()
	awaitLVS(t, "why vs/single", 1, "TunnelBroken", "tunnel to worker1")
	rigtest.Sh(t, network.Spine, "nft delete table ip acl")
	awaitLVS(t, "why vs/single", 0, "recently completed")
}
