// Package network builds the rig's hosts inside its guest. Each host is a network namespace with
// eth0 on a bridge, the LAN. Kubernetes nodes also have eth1 on a management bridge, which leads
// to the API server.
//
// All state lives in the kernel and in files under RunDir, so consecutive processes can work on
// the same hosts. Start with hosts.go for the address plan and build.go for the life cycle.
package network

import (
	"fmt"
	"strings"
)

// Names of the standard hosts.
const (
	Client    = "client"
	Router    = "router"
	Far       = "far" // A client behind the router.
	RS1       = "rs1"
	RS2       = "rs2"
	Director1 = "director1"
	Director2 = "director2"
)

// Addresses that are the same in every rig.
const (
	// ControlPlane is the management address of the API server, and the default gateway of nodes.
	ControlPlane = "10.99.0.1"
	// APIServer is the API server's address and port.
	APIServer = ControlPlane + ":6443"
	// RigControl is the HTTP endpoint that stops and starts the API server.
	RigControl = ControlPlane + ":6444"
	// Etcd is the API server's etcd. Only a native rig can reach it.
	Etcd = ControlPlane + ":2379"
	// GuestIP is the management address of the guest itself.
	GuestIP = "10.99.0.15"
)

// APIReplicas are further API servers, which run only on request.
var APIReplicas = [...]string{ControlPlane + ":6451", ControlPlane + ":6452"}

// Paths in the guest.
const (
	// BinDir holds the programs and files of rig.Config.
	BinDir = "/rig"
	// RunDir has one directory per host. A power cut deletes it.
	RunDir = "/run/rig/hosts"
	// LogDir holds the output of the programs that Start runs.
	LogDir = "/run/rig/logs"
)

// Kubeconfig returns the path of a kubeconfig in the guest. The user is "admin", or one of
// "director", "realserver" and "manager", which have the permissions of their service accounts.
func Kubeconfig(user string) string { return "/etc/rig/" + user + ".kubeconfig" }

// Host describes one network namespace.
type Host struct {
	Name string
	// MAC is the address of eth0.
	MAC string
	// Uplink applies to nodes.
	Uplink Uplink
	// Addresses belong to eth0, and include the prefix length.
	Addresses []string
	// Management is the address of eth1 with its prefix length. Only nodes and workstations have one.
	Management string
	// SeparateManagement makes Management the node's InternalIP, instead of its address on the VIPs' network.
	SeparateManagement bool
	// Back are the addresses of eth2, which exists only if there are any. Its bridge has no router.
	Back []string
	// Remote attaches eth0 to the network behind the router instead of the LAN.
	Remote bool
	// SecondRack attaches it to the network of SecondLeaf.
	SecondRack bool
	// Bridge attaches it to a bridge that the caller has created.
	Bridge string
	// Sysctls are set before the interfaces come up, as "net.ipv4.ip_forward=1".
	Sysctls []string
	// Setup are further commands of "ip -batch".
	Setup []string
}

// IP returns the host's first address on eth0.
func (h Host) IP() string { return withoutPrefix(h.Addresses[0]) }

// ManagementIP returns the host's address on eth1.
func (h Host) ManagementIP() string { return withoutPrefix(h.Management) }

// InternalIP returns the address that a node reports to Kubernetes.
func (h Host) InternalIP() string {
	if h.SeparateManagement {
		return h.ManagementIP()
	}
	return h.IP()
}

func withoutPrefix(prefix string) string {
	address, _, _ := strings.Cut(prefix, "/")
	return address
}

// Plain returns a host with the addresses 192.168.11.N and fd00:11::N.
func Plain(name string, n int) Host {
	return Host{
		Name: name, MAC: fmt.Sprintf("52:54:00:11:00:%02x", n),
		Addresses: []string{fmt.Sprintf("192.168.11.%d/24", n), fmt.Sprintf("fd00:11::%d/64", n)},
		Setup:     []string{"route add 192.168.12.0/24 via 192.168.11.1", "route add fd00:12::/64 via fd00:11::1"},
	}
}

// BackAddresses returns 10.70.0.N and fd00:70::N, for Host.Back.
func BackAddresses(n int) []string {
	return []string{fmt.Sprintf("10.70.0.%d/24", n), fmt.Sprintf("fd00:70::%d/64", n)}
}

// BackMAC returns the MAC address of eth2.
func (h Host) BackMAC() string { return "52:54:00:70" + h.MAC[11:] }

// BackServer returns a host whose only addresses are BackAddresses(n). Its default routes lead to
// BackAddresses(gateway).
func BackServer(name string, n, gateway int) Host {
	host := Host{Name: name, MAC: fmt.Sprintf("52:54:00:11:01:%02x", n), Back: BackAddresses(n), Setup: []string{"link set eth0 down"}}
	for _, address := range BackAddresses(gateway) {
		host.Setup = append(host.Setup, "route add default via "+withoutPrefix(address))
	}
	return host
}

// Director returns the node directorN, for N from 1 to 9. Its addresses end in 20+N.
func Director(n int) Host { return node(fmt.Sprintf("director%d", n), 20+n) }

// Worker returns the node workerN, for N from 1 to 9. Its addresses end in 30+N.
func Worker(n int) Host { return node(fmt.Sprintf("worker%d", n), 30+n) }

// Workstation returns a client that also reaches the API server, for N from 40 to 99. Its addresses end in N.
func Workstation(n int) Host {
	host := node(fmt.Sprintf("desk%d", n), n)
	host.Setup = []string{"route replace default via 192.168.11.1", "route add default via fd00:11::1"}
	return host
}

// BehindRouter moves a host from the LAN to the network of Far.
func (h Host) BehindRouter() Host {
	h.Remote = true
	h.Addresses = []string{strings.Replace(h.Addresses[0], "11", "12", 1), strings.Replace(h.Addresses[1], "11", "12", 1)}
	h.Setup = []string{"route replace default via 192.168.12.1", "route add default via fd00:12::1"}
	return h
}

// SwitchPort returns the name of the bridge port that leads to a node's eth0.
func (h Host) SwitchPort() string { return nodePort + h.Name }

func node(name string, n int) Host {
	host := Plain(name, n)
	host.Management = fmt.Sprintf("10.99.0.%d/24", n)
	return host
}

// Outside returns the standard hosts that are not nodes: both clients, the router and two real
// servers. The real servers do not answer ARP for addresses on lo.
func Outside() []Host {
	router := Plain(Router, 1)
	router.Sysctls = []string{"net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1"}
	router.Setup = []string{"address add 192.168.12.1/24 dev eth1", "address add fd00:12::1/64 dev eth1", "link set eth1 up"}
	hosts := []Host{router, Plain(Client, 10), {
		Name: Far, MAC: "52:54:00:12:00:0a", Remote: true, Addresses: []string{"192.168.12.10/24", "fd00:12::10/64"},
		Setup: []string{"route add default via 192.168.12.1", "route add default via fd00:12::1"},
	}}
	for _, server := range []Host{Plain(RS1, 135), Plain(RS2, 138)} {
		server.Sysctls = []string{"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2"}
		hosts = append(hosts, server)
	}
	return hosts
}
