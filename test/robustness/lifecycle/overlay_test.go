//go:build rig

package lifecycle

import (
	"fmt"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// gatewayNumber is the last part of the addresses of a node's pod bridge.
const gatewayNumber = 254

var (
	// These are indexed by family.
	podPrefixLength = []string{"/24", "/64"}
	familyOption    = []string{"-4", "-6"}
)

func (s *site) ip(host string, commands ...string) {
	s.t.Helper()
	s.must(network.Batch(s.t.Context(), "ip", commands, "-n", host))
}

func (s *site) nft(host, rules string) {
	s.t.Helper()
	_, err := network.Run(s.t.Context(), host, rules, "nft", "-f", "-")
	s.must(err)
}

// filterPodBridges loads br_netfilter for the nodes, but not for the rig's switches.
func (s *site) filterPodBridges() {
	rigtest.Sh(s.t, "", "modprobe br_netfilter")
	for _, tables := range []string{"iptables", "ip6tables", "arptables"} {
		s.must(network.Sysctl("", "net.bridge.bridge-nf-call-"+tables+"=0"))
	}
}

func (m *machine) vxlanMAC() string { return fmt.Sprintf("02:00:00:00:02:%02x", m.index) }

// addOverlay builds a node's pod network as Flannel does: a bridge, and VXLAN with an MTU of 1450.
func (s *site) addOverlay(m *machine) {
	s.must(network.Sysctl(m.Name, "net.ipv6.conf.default.accept_dad=0"))
	commands := []string{
		fmt.Sprintf("link add cni0 address 02:00:00:00:01:%02x mtu 1450 up type bridge forward_delay 0 mcast_snooping 0", m.index),
		fmt.Sprintf("link add flannel.1 address %s up type vxlan id 1 dev eth0 local %s dstport 8472 nolearning", m.vxlanMAC(), m.IP()),
	}
	for family, length := range podPrefixLength {
		commands = append(commands,
			"address add "+m.podAddresses(gatewayNumber)[family]+length+" dev cni0",
			"address add "+m.podAddresses(0)[family]+" dev flannel.1")
	}
	var peers []string
	for _, other := range s.machines {
		if other != m {
			peers = append(peers, "fdb add "+other.vxlanMAC()+" dev flannel.1 dst "+other.original.IP())
		}
	}
	s.ip(m.Name, commands...)
	s.must(network.Batch(s.t.Context(), "bridge", peers, "-n", m.Name))
}

// overlayRoute returns the commands that lead to the pods of a machine.
func overlayRoute(to *machine, family int) []string {
	pods := to.podAddresses(0)[family]
	return []string{
		"neigh add " + pods + " lladdr " + to.vxlanMAC() + " dev flannel.1",
		"route add " + pods + podPrefixLength[family] + " via " + pods + " dev flannel.1 onlink",
	}
}

// bridgePod attaches a pod to its node's bridge.
func (s *site) bridgePod(p *pod, link string) {
	s.ip(p.machine.Name, "link set "+link+" mtu 1450 master cni0 up", "link set "+link+" type bridge_slave hairpin on")
	commands := []string{"link set lo up", "link set eth0 mtu 1450 up"}
	for family, length := range podPrefixLength {
		commands = append(commands,
			"address add "+p.machine.podAddresses(p.number)[family]+length+" dev eth0",
			"route add default via "+p.machine.podAddresses(gatewayNumber)[family])
	}
	s.ip(p.name, commands...)
}

// subnetRouterRules masquerade as Tailscale does: by a mark from the forward hook.
const subnetRouterRules = `table inet vpn {
	chain forward {
		type filter hook forward priority filter
		iifname tailscale0 meta mark set meta mark & 0xff00ffff | 0x40000
	}
	chain postrouting {
		type nat hook postrouting priority srcnat
		meta mark & 0xff0000 == 0x40000 masquerade
	}
}`

// addTunnel adds a host behind a tunnel that ends on a node or in a pod, and returns its name. The tunnel has an MTU
// of 1280, which the host does not know.
func (s *site) addTunnel(end string) (host string) {
	host = "vpn-" + end
	s.must(network.Batch(s.t.Context(), "ip", []string{
		"netns add " + host, "link add tailscale0 netns " + end + " type veth peer name eth0 netns " + host,
	}))
	s.must(network.Sysctl(end, "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.tailscale0.accept_dad=0"))
	s.must(network.Sysctl(host, "net.ipv6.conf.eth0.accept_dad=0"))
	inner, outer := []string{"link set tailscale0 up"}, []string{"link set eth0 up"}
	number := s.next()
	for family, prefix := range []string{fmt.Sprintf("100.64.%d.", number), fmt.Sprintf("fd7a:115c:a1e0:%d::", number)} {
		inner = append(inner, "address add "+prefix+"1 dev tailscale0", "route add "+prefix+"2 dev tailscale0 mtu 1280")
		outer = append(outer, "address add "+prefix+"2"+podPrefixLength[family]+" dev eth0", "route add default via "+prefix+"1")
	}
	s.ip(end, inner...)
	s.ip(host, outer...)
	s.nft(end, subnetRouterRules)
	return host
}
