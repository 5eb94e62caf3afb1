// Package plan defines what the data path benchmark shares with its runner in the guest: the paths
// and workloads (plan.go), and the hosts and addresses (hosts.go).
package plan

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// Path leads from the client through a load balancer to a server.
type Path struct {
	// Name is for flags and results, and Title for the table.
	Name, Title string
	// Via is the host to which the client sends the packets.
	Via network.Host
	// VIP is the number of the destination. See VIP.
	VIP int
	// Server is the network namespace that answers.
	Server string
	// TCPOnly is set if the load balancer cannot forward UDP.
	TCPOnly bool
	// InCluster is set if all nodes on the path also have kube-proxy's rules.
	InCluster bool
	// Cached is set if all nodes on the path run the flow cache.
	Cached bool
	// Ranges is the number of the VIP's source ranges.
	Ranges int
}

// Bare is the name of the path to which the others are compared.
const Bare = "ipvs"

// BaselineOf returns the name of the path to which a path is compared.
func BaselineOf(name string) string {
	if strings.HasPrefix(name, "nat") || name == BareNAT {
		return BareNAT
	}
	if strings.HasPrefix(name, "ranges") {
		return OneRange
	}
	if slices.Contains([]string{Masqueraded, FromVIP, WithoutAgent}, name) {
		return Masqueraded
	}
	return Bare
}

// Direct is the path without a load balancer.
func Direct() Path {
	return Path{Name: "direct", Title: "no load balancer", Via: Server, VIP: HostVIP, Server: Server.Name}
}

// Paths returns the paths in the order of the table.
func Paths() (paths []Path) {
	for _, path := range defaultPaths() {
		paths = append(paths, path)
		if title, ours := strings.CutSuffix(path.Title, "**"); ours {
			path.Name += "-cache"
			path.Title = title + ", flow cache**"
			path.Cached = true
			paths = append(paths, path)
		}
	}
	return paths
}

func defaultPaths() []Path {
	toHost := func(name, title string, via network.Host) Path {
		return Path{Name: name, Title: title, Via: via, VIP: HostVIP, Server: Server.Name, TCPOnly: via.Name == HAProxy.Name}
	}
	inCluster := func(name, title string, via network.Host, vip int, server string) Path {
		return Path{Name: name, Title: "cluster: " + title, Via: via, VIP: vip, Server: server, InCluster: true}
	}
	return []Path{
		toHost(Bare, "bare IPVS, DR", IPVS),
		toHost("ipvs-sync", "bare IPVS with connection sync", SyncingIPVS),
		toHost("dr", "**ours, DR**", Director),
		toHost("keepalived", "keepalived with connection tracking", Keepalived),
		toHost("haproxy", "HAProxy, TCP mode", HAProxy),
		{Name: BareNAT, Title: "bare IPVS, NAT", Via: NATIPVS, VIP: NATVIP, Server: NATServers[NATIPVS.Name].Name},
		{Name: "nat", Title: "**ours, NAT**", Via: NATDirector, VIP: NATVIP, Server: NATServers[NATDirector.Name].Name},
		inCluster("cluster-dr", "**ours, DR**", Director, HostVIP, Server.Name),
		inCluster("cluster-dr-agent", "**ours, DR, director has pods of its own**", DirectorWithAgent, HostVIP, Server.Name),
		inCluster("cluster-keepalived", "keepalived", Keepalived, HostVIP, Server.Name),
		inCluster("node-standby", "**ours, Node, pod on a standby**", DirectorWithAgent, StandbyPodVIP, PodOf(Standby)),
		inCluster("node", "**ours, Node, pod on a worker**", Director, PodVIP, PodOf(Worker)),
		inCluster("proxy", "kube-proxy, pod on another node", Proxy, ClusterVIP, PodOf(ProxyWorker)),
		inCluster("node-local", "**ours, Node, pod on the same node**", DirectorWithAgent, OwnPodVIP, PodOf(DirectorWithAgent)),
		inCluster("proxy-local", "kube-proxy, pod on the same node", Proxy, LocalVIP, PodOf(Proxy)),
	}
}

// Select returns the paths whose InCluster has the given value.
func Select(paths []Path, inCluster bool) []Path {
	return slices.DeleteFunc(slices.Clone(paths), func(p Path) bool { return p.InCluster != inCluster })
}

// Workload is an operation whose cost is measured.
type Workload string

// The workloads. Each message has 18 bytes.
const (
	// Datagram is one UDP datagram of an existing flow.
	Datagram Workload = "UDP packet"
	// Exchange is a request and its response on an open TCP connection.
	Exchange Workload = "TCP exchange"
	// Connection opens a TCP connection, makes one Exchange and closes it.
	Connection Workload = "TCP connection"
	// Foreign is an Exchange with a process on the load balancer's node, by the node's own address.
	Foreign Workload = "other traffic"
	// SparseDatagram and SparseExchange belong to flows that IPVS knows, but that the flow cache has forgotten.
	SparseDatagram Workload = "UDP packet, all misses"
	SparseExchange Workload = "TCP exchange, all misses"
	// Concurrent is a Datagram of one of ConcurrentFlows, which take turns.
	Concurrent Workload = "UDP packet, 10,000 flows"
)

// Workloads returns the workloads in the order of the table.
func Workloads() []Workload { return []Workload{Datagram, Exchange, Connection, Foreign} }

// ConcurrentFlows is the number of flows of the workload Concurrent.
const ConcurrentFlows = 10000

// WorstCases returns the workloads that are hardest for the flow cache.
func WorstCases() []Workload { return []Workload{SparseDatagram, SparseExchange, Concurrent} }

// IsUDP reports whether the workload sends datagrams.
func (w Workload) IsUDP() bool { return strings.HasPrefix(string(w), "UDP") }

// Sample is the result of one round of a workload.
type Sample struct {
	Path     string
	Workload Workload
	Family   Family
	// Instructions is the median for one operation, in all hosts together.
	Instructions int64
}

// SyncCost is the number of instructions per connection in the kernel threads of connection sync.
type SyncCost struct{ Sender, Receiver int64 }
