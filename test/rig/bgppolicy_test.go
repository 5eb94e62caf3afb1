//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// secondBIRD is another router on the LAN, which accepts everything.
const secondBIRD = `router id 192.168.11.10;
protocol device {}
template bgp any { local as 64999; passive; error wait time 1, 2; ipv4 { import all; export none; }; }
protocol bgp lb1 from any { neighbor 192.168.11.21 as 64513; }
protocol bgp lb2 from any { neighbor 192.168.11.22 as 64513; }
`

func newTwoRouterSite(t *testing.T, directors int) bgpSite {
	t.Helper()
	rigtest.Long(t)
	s := newBGPSite(t, directors, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.BGP.Peers = append(spec.BGP.Peers, v1alpha1.BGPPeer{Name: "second", Address: "192.168.11.10", ASN: 64999})
		spec.Allow[0].Addresses = append(spec.Allow[0].Addresses, webVIP)
	})
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	rigtest.StartBIRD(t, network.Client, secondBIRD)
	return s
}

func awaitSecondRouter(t *testing.T, text string, present bool) {
	t.Helper()
	awaitOutput(t, time.Minute, network.Client, rigtest.BIRDScript(network.Client, "show route all"), text, present)
}

func TestBGPPolicy(t *testing.T) {
	s := newTwoRouterSite(t, 1)
	node := s.Directors[0]
	s.Serve(t, rigtest.Web("spread", spreadVIP, withMaglev), rigtest.Web("lan", webVIP))
	awaitSecondRouter(t, spreadVIP, true)
	for _, by := range []string{"BGP", "L2"} {
		s.PatchPool(t, `{"spec":{"bgp":{"ranges":[{"addresses":["`+webVIP+`"],"announce":"`+by+`"},
			{"addresses":["203.0.113.0/27"],"peers":["router"],"communities":["64513:1"],
			"aggregate":{"ipv4PrefixLength":27,"peers":["second"],"communities":["64513:2"]}}]}}}`)
		awaitSecondRouter(t, webVIP, by == "BGP")
		rigtest.Eventually(t, time.Minute, func() error {
			if macs := rigtest.Announcers(t, network.Client, "eth0", webVIP); (len(macs) > 0) != (by == "L2") {
				return fmt.Errorf("with %s, the hosts %v answer ARP", by, macs)
			}
			return nil
		})
		s.AwaitReady(t, "lan")
	}
	awaitSecondRouter(t, "(64513,2)", true)
	awaitSecondRouter(t, spreadVIP, false)
	awaitOutput(t, time.Minute, network.Router, rigtest.BIRDScript(network.Router, "show route all"), "(64513,1)", true)

	t.Run("a restart without the API server", func(t *testing.T) {
		s.StopAPI(t)
		node.Director.Kill(t)
		awaitNextHops(t, spreadVIP)
		node.Director.Start(t)
		awaitNextHops(t, spreadVIP, node)
		awaitSecondRouter(t, "203.0.113.0/27", true)
		awaitOutput(t, 0, network.Client, rigtest.BIRDScript(network.Client, "show route"), spreadVIP, false)
	})
	t.Run("withdrawal", s.withdraws)
}

func (s bgpSite) withdraws(t *testing.T) {
	vs := s.VirtualServer(t, "spread")
	for _, reason := range []string{v1alpha1.ReasonProgrammed, v1alpha1.ReasonRouteDamped} {
		s.Patch(t, vs, `{"spec":{"realServers":[],"sorryServer":null}}`)
		awaitNextHops(t, spreadVIP)
		awaitSecondRouter(t, "203.0.113.0/27", false)
		s.Patch(t, vs, `{"spec":{"sorryServer":{"address":"`+rigtest.RS1IP+`"}}}`)
		s.AwaitCondition(t, vs.Name, v1alpha1.ConditionProgrammed, reason)
		awaitNextHops(t, spreadVIP, s.Directors...)
	}
}

func TestBGPWithdrawsAServiceWithoutPods(t *testing.T) {
	const vip = "203.0.113.1"
	s := newTwoRouterSite(t, 1)
	node := s.Directors[0]
	node.Manager.Start(t)
	serveService(t, s.Rig, "shop", vip, map[string]*rigtest.Node{"shop": node})
	var service corev1.Service
	var slice discoveryv1.EndpointSlice
	for _, object := range []client.Object{&service, &slice} {
		rigtest.Must(t, s.API.Get(t.Context(), client.ObjectKey{Namespace: "default", Name: "shop"}, object))
	}
	endpoints := slice.DeepCopy().Endpoints
	for _, tc := range []struct{ method, reason string }{
		{"Node", v1alpha1.ReasonNoRealServers},
		{"ClusterProxy", v1alpha1.ReasonNoReadyEndpoints},
	} {
		t.Run(tc.method, func(t *testing.T) {
			s.Patch(t, &service, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationForwardingMethod, tc.method))
			awaitNextHops(t, vip, node)
			s.Patch(t, &slice, `{"endpoints":[]}`)
			var servers v1alpha1.VirtualServerList
			rigtest.Must(t, s.API.List(t.Context(), &servers))
			s.AwaitCondition(t, servers.Items[0].Name, v1alpha1.ConditionReady, tc.reason)
			awaitNextHops(t, vip)
			awaitLVS(t, "why "+vip, 1, "the host route is withdrawn")
			slice.Endpoints = endpoints
			rigtest.Must(t, s.API.Update(t.Context(), slice.DeepCopy()))
			awaitNextHops(t, vip, node)
		})
	}
}

// The guide tells users to disable redirects. The second case shows why.
func TestBGPWithClientsBesideTheDirectors(t *testing.T) {
	s := newTwoRouterSite(t, 2)
	s.Serve(t, rigtest.Web("single", singleVIP))
	s.AwaitCandidates(t)
	rigtest.Sh(t, network.Client, "ip route replace default via 192.168.11.1")
	rigtest.Must(t, network.Sysctl(network.Client, "net.ipv4.conf.all.accept_redirects=1"))
	for _, redirects := range []string{"0", "1"} {
		rigtest.Must(t, network.Sysctl(network.Router,
			"net.ipv4.conf.all.send_redirects="+redirects, "net.ipv4.conf.eth0.send_redirects="+redirects))
		active, standby := s.roles(t)
		awaitNextHops(t, singleVIP, active)
		sendDatagrams(t, singleVIP)
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(singleVIP), 3))
		active.Cordon(t, true)
		awaitNextHops(t, singleVIP, standby)
		awaitOutput(t, 0, network.Client, "ip route get "+singleVIP, "via "+active.IP(), redirects == "1")
		active.Cordon(t, false)
	}
}

// sendDatagrams provokes redirects. TCP would ignore them here: over a veth pair, they arrive while its socket is locked.
func sendDatagrams(t *testing.T, vip string) {
	t.Helper()
	conn, err := network.Dial(network.Client)(t.Context(), "udp", vip+":9")
	rigtest.Must(t, err)
	defer func() { _ = conn.Close() }()
	for range 10 {
		_, _ = conn.Write([]byte{0}) // The port is closed.
		time.Sleep(100 * time.Millisecond)
	}
}

func TestBGPOnNodesWithSeveralNetworks(t *testing.T) {
	s := newTwoRouterSite(t, 2)
	s.Serve(t, rigtest.Web("spread", spreadVIP, withMaglev))
	s.awaitSpread(t, spreadVIP)
	t.Run("lower addresses", s.ignoresLowerAddresses)
	t.Run("a worker resets unknown connections", func(t *testing.T) {
		const vip = "203.0.113.1"
		worker := s.AddNode(t, network.Worker(1), nil)
		worker.Manager.Start(t)
		serveService(t, s.Rig, "shop", vip, map[string]*rigtest.Node{"shop": worker})
		awaitNextHops(t, vip, s.Directors...)
		held := s.HoldFrom(t, network.Far, vip+":8000", 1)
		rigtest.Sh(t, worker.Name, "conntrack -D -d "+vip)
		if lost := fmt.Sprint(held.Probe(5 * time.Second)); !strings.Contains(lost, "reset") {
			t.Errorf("the connection ended with %s, want a reset", lost)
		}
	})
	t.Run("a gateway follows the director with all sessions", func(t *testing.T) {
		s.PatchPool(t, `{"spec":{"gateways":[{"address":"192.168.11.2"}]}}`)
		active, standby := s.roles(t)
		rigtest.Sh(t, network.Client, rigtest.BIRDScript(network.Client, "disable lb"+strings.TrimPrefix(active.Name, "director")))
		active.AwaitCondition(t, v1alpha1.ConditionRoutesAdvertised, v1alpha1.ReasonSessionMissing)
		s.AwaitHolder(t, standby)
		awaitNextHops(t, spreadVIP, s.Directors...)
	})
}

func (s bgpSite) ignoresLowerAddresses(t *testing.T) {
	first := s.Directors[0]
	awaitPeer(t, first, "second", "Established")
	before := first.DirectorStatus(t).BGPPeers[1].Since
	rigtest.Sh(t, first.Name, "ip address add 192.168.11.5/24 dev eth0")
	for _, node := range s.Directors {
		rigtest.Sh(t, node.Name, "ip address add 10.9.9."+hostPart(node)+"/24 dev eth0")
	}
	s.Directors[1].Director.Replace(t)
	s.awaitSpread(t, spreadVIP)
	wantSource(t, network.Far, spreadAddress, "192.168.12.10")
	if status := first.DirectorStatus(t); status.Address != first.IP() || !status.BGPPeers[1].Since.Equal(&before) {
		t.Errorf("the address or the session has changed: %s, %+v", status.Address, status.BGPPeers)
	}
}
