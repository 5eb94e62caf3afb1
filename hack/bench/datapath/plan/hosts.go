package plan

import (
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// Family is an address family, and the index of a host's address in that family.
type Family int

// The families.
const (
	IPv4 Family = iota
	IPv6
)

// Families returns both families.
func Families() []Family { return []Family{IPv4, IPv6} }

// String returns the name of the family.
func (f Family) String() string { return [...]string{"IPv4", "IPv6"}[f] }

// Each load balancer has its own host, so that the rounds can alternate between them.
var (
	Client      = network.Plain(network.Client, 10)
	Server      = network.Plain(network.RS1, 135)
	IPVS        = network.Plain("ipvs", 41)
	SyncingIPVS = network.Plain("ipvs-sync", 42)
	Keepalived  = network.Plain("keepalived", 43)
	HAProxy     = network.Plain("haproxy", 44)
	// Director has an agent only for the flow cache. An agent installs rules only on a node with pods.
	Director          = network.Director(1)
	DirectorWithAgent = network.Director(2)
	// Standby has pods too, and receives their packets from DirectorWithAgent.
	Standby = network.Director(4)
	Worker  = network.Worker(1)
	// Proxy runs kube-proxy. The other nodes get a copy of its rules.
	Proxy       = network.Worker(2)
	ProxyWorker = network.Worker(3)
)

// Directors returns the nodes of the default pool.
func Directors() []network.Host { return []network.Host{Director, DirectorWithAgent, Standby} }

// The ports and addresses of the benchmark.
const (
	// Port is the TCP and UDP port of all VIPs.
	Port = 80
	// MaxVIPs limits the VIPs of both families together.
	MaxVIPs = 10000
	// VIPs4 and VIPs6 hold the VIPs. They are outside the LAN, so a route on the client selects the
	// load balancer.
	VIPs4 = "10.80.0.0/16"
	VIPs6 = "fd00:80::/64"
	// Pods4 and Pods6 hold the pods.
	Pods4 = "10.244.0.0/16"
	Pods6 = "fd00:244::/64"
)

// The numbers of the VIPs that get traffic. Idle VIPs follow them.
const (
	HostVIP = iota + 1
	PodVIP
	OwnPodVIP
	StandbyPodVIP
	OneRangeVIP
	ManyRangesVIP
	NATVIP
	ClusterVIP
	LocalVIP
)

// IdleVIPs returns the numbers that fill a table up to a total of vips addresses. Each number has an
// address in both families.
func IdleVIPs(vips int) (numbers []int) {
	for i := 1; i < vips/2; i++ {
		numbers = append(numbers, LocalVIP+i)
	}
	return numbers
}

// VIP returns the address of a numbered VIP.
func VIP(number int, f Family) netip.Addr {
	if f == IPv4 {
		return netip.AddrFrom4([4]byte{10, 80, byte(number / 250), byte(number%250 + 1)})
	}
	return netip.MustParseAddr(fmt.Sprintf("fd00:80::%x", number))
}

// Address returns a host's address on the LAN.
func Address(host network.Host, f Family) netip.Addr {
	return netip.MustParsePrefix(host.Addresses[f]).Addr()
}

// Each VIP has two real servers, so that passive failure detection is active. They are two addresses
// of one network namespace.

// ServerAddresses returns the addresses of Server.
func ServerAddresses(f Family) []netip.Addr {
	return []netip.Addr{Address(Server, f), Address(Server, f).Next()}
}

// PodOf returns the network namespace of a node's pods.
func PodOf(node network.Host) string { return "pod-" + node.Name }

// PodAddresses returns the addresses of a node's pods.
func PodAddresses(node network.Host, f Family) []string {
	format, number := [...]string{"10.244.%d.%d", "fd00:244::%d:%d"}[f], Address(node, IPv4).As4()[3]
	return []string{fmt.Sprintf(format, number, 1), fmt.Sprintf(format, number, 2)}
}
