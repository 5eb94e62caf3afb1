package plan

import "github.com/lvs-operator/lvs-operator/hack/rig/network"

// VIP is the address of the virtual server.
const VIP = "192.168.11.200"

// RealServer is a host that answers for the VIP.
type RealServer struct {
	network.Host
	Weight int
}

// Directors returns the two directors. The first is keepalived's MASTER.
func Directors() []network.Host {
	directors := []network.Host{ipv4Only(network.Director(1)), ipv4Only(network.Director(2))}
	for i := range directors {
		directors[i].Setup = []string{"route add 192.168.12.0/24 via 192.168.11.1"}
	}
	return directors
}

// RealServers returns the two real servers, which are the same for all systems.
func RealServers() []RealServer {
	server := func(name string, n, weight int) RealServer {
		host := ipv4Only(network.Plain(name, n))
		host.Sysctls = []string{
			"net.ipv4.conf.lo.arp_ignore=1", "net.ipv4.conf.lo.arp_announce=2",
			"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2",
		}
		host.Setup = []string{"address add " + VIP + "/32 dev lo"}
		return RealServer{Host: host, Weight: weight}
	}
	return []RealServer{server(network.RS1, 135, 1), server(network.RS2, 138, 2)}
}

// Hosts returns all hosts. The router leads nowhere; it is there because every real LAN has one.
//
// No host forwards packets. Otherwise a keepalived director that has given up the VIP would forward
// the VIP's remaining traffic, which it does not do in the classic setup.
func Hosts() []network.Host {
	hosts := Directors()
	for _, server := range RealServers() {
		hosts = append(hosts, server.Host)
	}
	return append(hosts, ipv4Only(network.Plain(network.Client, 10)), ipv4Only(network.Plain(network.Router, 1)))
}

// ipv4Only removes a standard host's IPv6 address and its routes.
func ipv4Only(host network.Host) network.Host {
	host.Addresses, host.Setup = host.Addresses[:1], nil
	return host
}
