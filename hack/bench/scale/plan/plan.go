// Package plan defines what the scale benchmark shares with its runner in the guest: the hosts, the
// virtual servers, and the results of the runner's steps.
package plan

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// Servers is the total number of real servers.
	Servers = 250
	// ServersPerVIP is the number of real servers of each virtual server.
	ServersPerVIP = 10
	// MaxVirtualServers is limited by the size of VIPRange.
	MaxVirtualServers = 16000
	// Port is the port of all virtual servers.
	Port = 80
	// DefaultCheckSeconds is the interval of health checks.
	DefaultCheckSeconds = 10

	// VIPRange is the part of the LAN, 10.80.0.0/16, that holds the VIPs.
	VIPRange = "10.80.64.0/18"
	// ServerRange is the part that holds the real servers.
	ServerRange = "10.80.1.0/24"
)

// The health check benchmark makes 5,000 checks per minute. Each real server belongs to one virtual
// server, so a director cannot deduplicate any check.
const (
	CheckedVirtualServers = Servers / ServersPerVIP
	FastCheckSeconds      = 3
)

const (
	// Scratch is the host for the baselines that need no director.
	Scratch = "scratch"
	// Farm is the host that has the addresses of all real servers.
	Farm = "farm"
)

// Name returns the object name of a virtual server. Virtual servers are numbered from 0.
func Name(number int) string { return fmt.Sprintf("vs-%05d", number) }

// VIP returns the address of a virtual server.
func VIP(number int) netip.Addr { return offset("10.80.64.0", number+1) }

// Server returns the address of a real server. Numbers start at 0 and wrap around.
func Server(number int) netip.Addr { return offset("10.80.1.0", number%Servers+1) }

// ServersOf returns the real servers of a virtual server. All real servers are used equally.
func ServersOf(number int) []netip.Addr {
	servers := make([]netip.Addr, ServersPerVIP)
	for i := range servers {
		servers[i] = Server(number*ServersPerVIP + i)
	}
	return servers
}

func offset(from string, by int) netip.Addr {
	base := netip.MustParseAddr(from).As4()
	base[2] += byte(by >> 8)
	base[3] += byte(by)
	return netip.AddrFrom4(base)
}

// host returns a host with the address 10.80.0.N. The rig's standard LAN is too small for the VIPs.
func host(name string, n int) network.Host {
	return network.Host{Name: name, MAC: fmt.Sprintf("52:54:00:bb:00:%02x", n), Addresses: []string{fmt.Sprintf("10.80.0.%d/16", n)}}
}

// Director returns the director's host.
func Director() network.Host {
	director := host(network.Director1, 21)
	director.Management = network.Director(1).Management
	return director
}

// Hosts returns all hosts.
func Hosts() []network.Host {
	farm := network.Host{
		Name: Farm, MAC: "52:54:00:bb:01:00",
		// The VIPs are local but on no interface, so with arp_ignore=1 the farm does not answer ARP for them.
		Setup:   []string{"route add local " + VIPRange + " dev lo"},
		Sysctls: []string{"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2"},
	}
	for i := range Servers {
		farm.Addresses = append(farm.Addresses, Server(i).String()+"/16")
	}
	return []network.Host{Director(), host(Scratch, 23), farm, host(network.Client, 10), host(network.Router, 1)}
}

// Table returns input for "ipvsadm -R" that creates the same table as a director.
func Table(count int) string {
	var b strings.Builder
	for i := range count {
		vip := VIP(i)
		fmt.Fprintf(&b, "-A -t %s:%d -s wrr\n", vip, Port)
		for _, server := range ServersOf(i) {
			fmt.Fprintf(&b, "-a -t %s:%d -r %s:%d -g -w 1\n", vip, Port, server, Port)
		}
	}
	return b.String()
}

// Memory is the current and the peak resident memory, in MiB.
type Memory struct{ Resident, Peak float64 }

// Restart is the effect of restarting a director.
type Restart struct {
	// Requests counts the client's requests during the restart.
	Requests, Failed int
	// Errors are the distinct errors of failed requests.
	Errors []string
	// Writes counts changes of IPVS entries.
	Writes int
}

// CheckUsage is the cost of one minute of health checks.
type CheckUsage struct {
	// CPUSeconds covers all processes on the director's host.
	CPUSeconds float64
	// Checks counts the connections that the real servers accepted.
	Checks float64
}
