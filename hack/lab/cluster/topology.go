package cluster

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
)

// Limits of the address plan. Directors have .21 to .29 and workers .31 to .99. External real
// servers follow, pods start at .140, and .200 and above are free for VIPs.
const (
	maxDirectors = 9
	maxWorkers   = 69
)

// Names of the external hosts, for Exec, In and Stop. Control runs the control plane.
const (
	Control = "control"
	Client  = "client"
	Router  = "router"
	Far     = "far"
	RS1     = "rs1"
	RS2     = "rs2"
)

// Addresses that are the same in every lab.
const (
	// DirectorLabel is the label, with the value true, on director nodes.
	DirectorLabel = "lvs-operator.io/director"
	// DNSAddress is the address of the cluster's DNS server. See Config.DNS.
	DNSAddress = controlAddress
	// ControlAddress is where nodes reach the host Control.
	ControlAddress = controlAddress
	// PodCIDR contains the addresses of all routed pods.
	PodCIDR = clusterCIDR

	controlAddress = "10.99.0.1"
	apiPort        = "6443"
	clusterCIDR    = "10.244.0.0/16"
	serviceCIDR    = "10.96.0.0/16"
	apiServiceIP   = "10.96.0.1"
	routerAddress  = "192.168.11.1"
	routerAddress6 = "fd00:11::1"
	farNetwork     = "192.168.12.0/24"
	farNetwork6    = "fd00:12::/64"
)

// validName keeps the names of a lab's namespaces short and readable.
var validName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,15}$`)

// Config describes a lab.
type Config struct {
	Name      string `json:"name"`
	Directors int    `json:"directors"`
	Workers   int    `json:"workers"`
	// Pods holds the workers' pod networks, in order. Further workers and all directors have routed
	// pods.
	Pods []PodNetwork `json:"pods,omitempty"`
	// SeparateManagement gives nodes their InternalIP on the management network, and routes pod traffic
	// there. By default both are on the VIPs' network, as on most clusters.
	SeparateManagement bool `json:"separateManagement,omitempty"`
	// Kubeadm leaves the cluster to kubeadm. The lab then has only etcd, at KubeadmEtcd, and its nodes have no
	// network plugin and a stopped kubelet.
	Kubeadm bool `json:"kubeadm,omitempty"`
	// Plugin, if set, replaces the lab's own pod network.
	Plugin *Plugin `json:"plugin,omitempty"`
	// DNS makes pods resolve names at DNSAddress. The caller must run a DNS server there.
	DNS bool `json:"dns,omitempty"`
	// NodeGracePeriod is how long a node may miss heartbeats before it becomes NotReady. The default
	// is 30 s.
	NodeGracePeriod time.Duration `json:"nodeGracePeriod,omitempty"`
	// KernelParameters are added to the command line of a node's kernel, by the name of the node.
	KernelParameters map[string]string `json:"kernelParameters,omitempty"`
	// Slowdown applies to the nodes' clocks. The control plane and the external hosts keep real time.
	Slowdown guest.Slowdown `json:"slowdown,omitempty"`
	// MemoryMiB is each node's memory.
	MemoryMiB int `json:"memoryMiB"`
	// Accelerator names a guest.Accelerator.
	Accelerator string `json:"accelerator"`
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	switch {
	case !validName.MatchString(c.Name):
		return fmt.Errorf("invalid lab name %q: use up to 16 lowercase letters, digits and hyphens, starting with a letter", c.Name)
	case c.Directors < 0 || c.Directors > maxDirectors:
		return fmt.Errorf("%d directors: use 0 to %d", c.Directors, maxDirectors)
	case c.Workers < 0 || c.Workers > maxWorkers:
		return fmt.Errorf("%d workers: use 0 to %d", c.Workers, maxWorkers)
	case c.Directors+c.Workers == 0:
		return fmt.Errorf("a lab needs at least one node")
	case c.MemoryMiB < 768:
		return fmt.Errorf("%d MiB of memory: a node needs at least 768", c.MemoryMiB)
	}
	return c.validatePods()
}

// Node describes a Kubernetes node.
type Node struct {
	Name     string
	Director bool
	// Number is the last part of its addresses.
	Number     int
	LAN        netip.Prefix
	LAN6       netip.Prefix
	Management netip.Prefix
	Pods       PodNetwork
	// PodCIDR is valid only for routed pods.
	PodCIDR netip.Prefix
	// PodRange and PodRange6 are valid only for pods on the LAN.
	PodRange  AddressRange
	PodRange6 AddressRange
}

// Nodes lists the lab's nodes, directors first.
func (c Config) Nodes() []Node {
	var nodes []Node
	for i := range c.Directors {
		nodes = append(nodes, newNode(fmt.Sprintf("director%d", i+1), 21+i, true))
	}
	for i := range c.Workers {
		worker := newNode(fmt.Sprintf("worker%d", i+1), 31+i, false)
		if i < len(c.Pods) && c.Pods[i].onLAN() {
			worker.Pods, worker.PodCIDR = c.Pods[i], netip.Prefix{}
			worker.PodRange, worker.PodRange6 = podRanges(i)
		}
		nodes = append(nodes, worker)
	}
	return nodes
}

// InternalIP returns the address that a node reports to Kubernetes.
func (c Config) InternalIP(n Node) netip.Addr {
	if c.SeparateManagement {
		return n.Management.Addr()
	}
	return n.LAN.Addr()
}

func newNode(name string, number int, director bool) Node {
	return Node{
		Name: name, Director: director, Number: number,
		LAN: lanPrefix(number), LAN6: lanPrefix6(number),
		Management: netip.MustParsePrefix(fmt.Sprintf("10.99.0.%d/24", number)),
		Pods:       PodsRouted,
		PodCIDR:    netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", number)),
	}
}

func lanPrefix(number int) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf("192.168.11.%d/24", number))
}

// lanPrefix6 uses the same digits as the IPv4 address, so that the two are easy to match.
func lanPrefix6(number int) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf("fd00:11::%d/64", number))
}

// lanTap and managementTap name the tap devices of a node's two NICs.
func (n Node) lanTap() string        { return "s-" + n.Name }
func (n Node) managementTap() string { return "m-" + n.Name }

// LANMAC returns the node's MAC address on the LAN.
func (n Node) LANMAC() string        { return fmt.Sprintf("52:54:00:11:00:%02x", n.Number) }
func (n Node) managementMAC() string { return fmt.Sprintf("52:54:00:99:00:%02x", n.Number) }

// Host is a network namespace that acts as a host outside the cluster.
type Host struct {
	Name string
	// LAN and LAN6 are invalid for a host that is not on the LAN.
	LAN  netip.Prefix
	LAN6 netip.Prefix
	// Responder is set for a real server that runs hack/lab/responder.
	Responder bool
}

// Hosts lists the hosts outside the cluster.
func Hosts() []Host {
	return []Host{
		{Name: Client, LAN: lanPrefix(10), LAN6: lanPrefix6(10)},
		{Name: RS1, LAN: lanPrefix(135), LAN6: lanPrefix6(135), Responder: true},
		{Name: RS2, LAN: lanPrefix(138), LAN6: lanPrefix6(138), Responder: true},
		{Name: Router, LAN: lanPrefix(1), LAN6: lanPrefix6(1)},
		{Name: Far},
	}
}

func findHost(name string) (Host, bool) {
	hosts := Hosts()
	i := slices.IndexFunc(hosts, func(h Host) bool { return h.Name == name })
	if i < 0 {
		return Host{}, false
	}
	return hosts[i], true
}

func (c Config) findNode(name string) (Node, bool) {
	nodes := c.Nodes()
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return nodes[i], true
}

// memberNames lists all node and host names, for error messages.
func (c Config) memberNames() string {
	var all []string
	for _, node := range c.Nodes() {
		all = append(all, node.Name)
	}
	for _, host := range Hosts() {
		all = append(all, host.Name)
	}
	return strings.Join(append(all, Control), " ")
}

// namespace returns the name of a host's network namespace.
func namespace(lab, host string) string { return lab + "-" + host }

// namespaces lists all network namespaces of a lab.
func namespaces(lab string) []string {
	all := []string{namespace(lab, Control)}
	for _, host := range Hosts() {
		all = append(all, namespace(lab, host.Name))
	}
	return all
}

// Defaults returns the default configuration of a lab.
func Defaults(name string) Config {
	return Config{Name: name, Directors: 2, Workers: 1, MemoryMiB: 1536, Accelerator: string(guest.Auto)}
}
