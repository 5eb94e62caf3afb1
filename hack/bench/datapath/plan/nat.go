package plan

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// A real server has one gateway, so each load balancer with NAT has its own server on the back
// network. NATDirector is alone in its pool, which keeps the rules for NAT out of the other paths.
var (
	NATDirector = onBackNetwork(network.Director(3), 23)
	NATIPVS     = onBackNetwork(network.Plain("ipvs-nat", 45), 45)
	// NATServers is keyed by the name of the load balancer.
	NATServers = map[string]network.Host{NATDirector.Name: natServer("back1", 11, 23), NATIPVS.Name: natServer("back2", 13, 45)}
)

// BareNAT is the name of the path to which NAT is compared.
const BareNAT = "ipvs-nat"

func onBackNetwork(host network.Host, n int) network.Host {
	host.Back = network.BackAddresses(n)
	return host
}

func natServer(name string, n, gateway int) network.Host {
	host := network.BackServer(name, n, gateway)
	host.Back = append(host.Back, network.BackAddresses(n+1)...)
	return host
}

// NATAddresses returns the addresses of a load balancer's real server.
func NATAddresses(via network.Host, f Family) []netip.Addr {
	first := netip.MustParsePrefix(NATServers[via.Name].Back[f]).Addr()
	return []netip.Addr{first, first.Next()}
}
