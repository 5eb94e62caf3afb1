//go:build rig

package rig

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// farBIRD is two hops away. It offers a route, which a director must not pass on.
const farBIRD = `router id 192.168.12.10;
protocol device {}
protocol bfd {}
protocol static { ipv4; route 203.0.113.30/32 blackhole; }
template bgp any { multihop; passive; error wait time 1, 2; ipv4 { import all; export where source = RTS_STATIC; }; ipv6 { import all; export none; }; }
protocol bgp other_as from any { local 192.168.12.10 as 4200000000; neighbor 192.168.11.121 as 64513; bfd; }
protocol bgp same_as from any { local fd00:12::10 as 64513; neighbor fd00:11::21 as 64513; }
`

func TestBGPPeers(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 0, func(spec *v1alpha1.DirectorPoolSpec) { spec.BGP.Peers[0].Address = "" })
	host := network.Director(1)
	host.Setup = append(host.Setup, "address add 192.168.11.121/24 dev eth0", "route replace default via 192.168.11.1")
	node := addRankedDirector(t, s.Rig, host, "0")
	otherBFD := rigtest.Respond(t, node.Name, ":3784")
	// The router answers ARP for addresses that it would send to the other network.
	rigtest.Sh(t, network.Router, "ip route add default via 192.168.12.10; sysctl -w net.ipv4.conf.eth0.proxy_arp=1 net.ipv4.neigh.eth0.proxy_delay=0")
	rigtest.AddVIP(t, network.RS1, spreadVIP)
	rigtest.AddVIP(t, network.RS2, spreadVIP)
	s.Create(t, rigtest.Web("spread", spreadVIP, withMaglev))

	s.AwaitCondition(t, "spread", v1alpha1.ConditionProgrammed, v1alpha1.ReasonNoBGPSession)
	awaitPeer(t, node, "router", "Connecting PortTaken connecting: ")
	awaitLVS(t, "why vs/spread", 1, "NoBGPSession", "director1 to router .*connecting: ")
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	awaitPeer(t, node, "router", "Established PortTaken")
	rigtest.Terminate(t, otherBFD, syscall.SIGKILL)
	awaitPeer(t, node, "router", "Established Up")
	awaitLVS(t, "status", 0, `director1 +router +192.168.11.1 +Established +Up +1`)
	awaitLVS(t, "why vs/spread", 0, "advertised by director1")

	t.Run("without the API server", func(t *testing.T) {
		s.StopAPI(t)
		node.Director.Kill(t)
		awaitNextHops(t, spreadVIP)
		node.Director.Start(t)
		awaitNextHops(t, spreadVIP, node)
		wantSource(t, network.Far, spreadAddress, "192.168.12.10")
	})
	t.Run("more peers", s.addsPeers)
	t.Run("another network", func(t *testing.T) {
		remote := network.Director(2)
		remote.Addresses, remote.Setup = []string{"192.168.13.22/24"}, []string{"route replace default via 192.168.13.1"}
		wantMentions(t, addRankedDirector(t, s.Rig, remote, "0").AwaitCondition(t, v1alpha1.ConditionRoutesAdvertised, v1alpha1.ReasonDifferentNetwork), node.Name)
	})
	t.Run("removal", func(t *testing.T) {
		rigtest.Must(t, s.API.Delete(t.Context(), s.VirtualServer(t, "spread")))
		awaitNextHops(t, spreadVIP)
		s.PatchPool(t, `{"spec":{"bgp":null}}`)
		awaitOutput(t, time.Minute, node.Name, "ss -Htn state established dport 179; ss -Huan sport 3784", ":", false)
	})
}

func (s bgpSite) addsPeers(t *testing.T) {
	const patch = `{"spec":{"bgp":{"localPreference":250,"communities":["64513:7","64513:1:70000"],"peers":[
		{"name":"router","asn":64512,"families":["IPv4","IPv6"],"passwordKey":"router","bfd":{}},
		{"name":"far","address":"192.168.12.10","asn":4200000000,"hops":2,"sourceNetwork":"192.168.11.120/29","bfd":{}},
		{"name":"internal","address":"fd00:12::10","asn":64513,"families":["IPv4"],"nodeSelector":{"matchLabels":{"rack":"a"}}}]}}}`
	node := s.Directors[0]
	rigtest.StartBIRD(t, network.Far, farBIRD)
	s.PatchPool(t, strings.Replace(patch, "4200000000", "64999", 1))
	awaitPeer(t, node, "far", "Connecting .*bad peer as")
	if peers := node.DirectorStatus(t).BGPPeers; len(peers) != 2 {
		t.Errorf("the peers are %+v, want none that selects other nodes", peers)
	}
	s.PatchPool(t, patch)
	node.Label(t, "rack", "a")
	awaitPeer(t, node, "far", "Established Up")
	for _, want := range []string{"local_pref: 250", "next_hop: 192.168.11.21", "med: 1000000000", "(64513,7)", "(64513, 1, 70000)"} {
		awaitOutput(t, 30*time.Second, network.Far, rigtest.BIRDScript(network.Far, "show route all protocol same_as"), want, true)
	}
	node.Cordon(t, true)
	awaitOutput(t, 30*time.Second, network.Router, rigtest.BIRDScript(network.Router, "show route all"), "(65535,0)", true)
	node.Cordon(t, false)
	awaitOutput(t, 0, network.Router, rigtest.BIRDScript(network.Router, "show route"), "203.0.113.30", false)
	awaitOutput(t, 0, node.Name, "ss -Hltn", ":179 ", false)
}
