package rigtest

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// RackLabel has a node's rack, 0 or 1.
const RackLabel = "example.com/rack"

const fabricBIRD = `router id %s;
protocol device {}
protocol direct { ipv4; ipv6; interface "eth0"; }
protocol kernel { ipv4 { export where source = RTS_BGP; }; merge paths on; }
protocol kernel { ipv6 { export where source = RTS_BGP; }; merge paths on; }
protocol bfd { interface "*" { interval 300 ms; multiplier 3; }; }
template bgp fabric {
  local as %d; bfd; error wait time 1, 2; connect delay time 1; connect retry time 2;
  ipv4 { import all; export all; }; ipv6 { import all; export all; };
}
template bgp director from fabric { passive; ttl security; ipv4 { export none; }; ipv6 { export none; }; }
`

// spineFRR has the setting that the guide to racks requires.
const spineFRR = `router bgp 65000
 bgp router-id 192.168.12.1
 no bgp ebgp-requires-policy
 bgp bestpath as-path multipath-relax
 neighbor leaves peer-group
 neighbor leaves remote-as external
 neighbor leaves bfd
 neighbor leaves timers 3 9
 neighbor leaves timers connect 2
 neighbor 10.0.0.2 peer-group leaves
 neighbor 10.0.1.2 peer-group leaves
 address-family ipv4 unicast
  network 192.168.12.0/24
 exit-address-family
 address-family ipv6 unicast
  network fd00:12::/64
  neighbor leaves activate
 exit-address-family
`

// SpineProgram is the routing software of the spine.
type SpineProgram int

// Only long scenarios have FRR.
const (
	BIRD SpineProgram = iota
	FRR
)

// The AS numbers of the first rack. Those of the second are one higher.
const spineASN, leafASN, directorASN = 65000, 65010, 65020

// StartFabric runs a spine and two leaves, with eBGP and BFD on every link. The leaves run BIRD.
func StartFabric(t *testing.T, program SpineProgram) {
	t.Helper()
	Must(t, network.AddFabric(t.Context()))
	neighbor := func(template, address string, asn int) string {
		return fmt.Sprintf("protocol bgp from %s { neighbor %s as %d; }\n", template, address, asn)
	}
	spine := []string{fmt.Sprintf(fabricBIRD, "192.168.12.1", spineASN)}
	for rack, host := range network.Leaves {
		address := fmt.Sprintf("10.0.%d.2", rack)
		spine = append(spine, neighbor("fabric", address, leafASN+rack))
		leaf := []string{fmt.Sprintf(fabricBIRD, address, leafASN+rack), neighbor("fabric", fmt.Sprintf("10.0.%d.1", rack), spineASN)}
		for i := range 4 {
			leaf = append(leaf, neighbor("director", network.Director(i+1).InRack(rack).IP(), directorASN+rack))
		}
		StartBIRD(t, host, strings.Join(leaf, ""))
		// Routers with the same hash would all choose the same position among their next hops.
		Must(t, network.Sysctl(host, "net.ipv4.fib_multipath_hash_fields=0x13", "net.ipv6.fib_multipath_hash_fields=0x13"))
		Must(t, network.Sysctl(host, "net.ipv4.conf.all.send_redirects=0", "net.ipv4.conf.eth0.send_redirects=0"))
	}
	if program == FRR {
		StartFRR(t, network.Spine, "bookworm", spineFRR)
		return
	}
	StartBIRD(t, network.Spine, strings.Join(spine, ""))
}

// FabricBGP returns the settings of a pool for StartFabric.
func FabricBGP() *v1alpha1.BGP {
	settings := &v1alpha1.BGP{LocalASN: directorASN, RackLabel: RackLabel, Withdraw: v1alpha1.WithdrawWhenUnavailable}
	for rack, leaf := range network.Leaves {
		settings.Peers = append(settings.Peers, v1alpha1.BGPPeer{
			Name: leaf, ASN: int64(leafASN + rack), LocalASN: int64(directorASN + rack), BFD: &v1alpha1.BFD{}, TTLSecurity: v1alpha1.TTLSecurityEnabled,
			Families:     []v1alpha1.BGPFamily{v1alpha1.BGPFamilyIPv4, v1alpha1.BGPFamilyIPv6},
			NodeSelector: &metav1.LabelSelector{MatchLabels: map[string]string{RackLabel: fmt.Sprint(rack)}},
		})
	}
	return settings
}
