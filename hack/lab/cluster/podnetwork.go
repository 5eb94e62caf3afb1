package cluster

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
)

// PodNetwork is how a node's pods are connected.
type PodNetwork string

// Pod networks. With bridge and macvlan, each pod has an IPv4 and an IPv6 address on the LAN, so
// directors and clients reach it without a router.
const (
	// PodsRouted gives the node a pod subnet to which the other nodes route.
	PodsRouted PodNetwork = "routed"
	// PodsBridge attaches the node's LAN interface and its pods to a bridge, which has the node's
	// address.
	PodsBridge PodNetwork = "bridge"
	// PodsMacvlan gives each pod a macvlan interface on the node's LAN interface.
	PodsMacvlan PodNetwork = "macvlan"
)

// PodNetworks returns all pod networks.
func PodNetworks() []PodNetwork { return []PodNetwork{PodsRouted, PodsBridge, PodsMacvlan} }

// onLAN reports whether pods have addresses on the LAN.
func (p PodNetwork) onLAN() bool { return p == PodsBridge || p == PodsMacvlan }

// Only the first workers can have pods on the LAN. Each gets a block of ten addresses.
const (
	maxLANPodWorkers = 6
	firstPodNumber   = 140
	podsPerWorker    = 10
)

// AddressRange is an inclusive range of addresses.
type AddressRange struct{ First, Last netip.Addr }

func (r AddressRange) String() string { return r.First.String() + "-" + r.Last.String() }

// podRanges returns the LAN addresses for the pods of a worker, counted from 0.
func podRanges(worker int) (v4, v6 AddressRange) {
	first := firstPodNumber + worker*podsPerWorker
	last := first + podsPerWorker - 1
	return AddressRange{lanPrefix(first).Addr(), lanPrefix(last).Addr()},
		AddressRange{lanPrefix6(first).Addr(), lanPrefix6(last).Addr()}
}

func (c Config) validatePods() error {
	if len(c.Pods) > c.Workers {
		return fmt.Errorf("%d pod networks for only %d workers", len(c.Pods), c.Workers)
	}
	for i, pods := range c.Pods {
		switch {
		case !slices.Contains(PodNetworks(), pods):
			return fmt.Errorf("unknown pod network %q: use routed, bridge or macvlan", pods)
		case pods.onLAN() && i >= maxLANPodWorkers:
			return fmt.Errorf("worker %d cannot have pods on the LAN: only the first %d workers have addresses for them", i+1, maxLANPodWorkers)
		}
	}
	return nil
}

// Interface names on a node. The bridge or the shim holds the LAN address if pods are on the LAN.
const (
	lanNIC        = "eth0"
	managementNIC = "eth1"
	lanBridge     = "br0"
	lanShim       = "shim0"
)

// lanLink returns the interface that has the node's LAN address.
func (n Node) lanLink() string {
	switch n.Pods {
	case PodsBridge:
		return lanBridge
	case PodsMacvlan:
		return lanShim
	case PodsRouted:
	}
	return lanNIC
}

// shimMAC must differ from the MAC address of the macvlan's parent.
func (n Node) shimMAC() string { return fmt.Sprintf("52:54:00:22:00:%02x", n.Number) }

// lanLinkCommands returns the commands that create lanLink and bring it up, without an address.
func (n Node) lanLinkCommands() []string {
	commands := []string{"ip link set " + lanNIC + " up"}
	switch n.Pods {
	case PodsBridge:
		commands = append(commands,
			// Bridged frames traverse iptables and conntrack, as on most nodes. Kubernetes required
			// that for years.
			"modprobe br_netfilter",
			"sysctl -qw net.bridge.bridge-nf-call-iptables=1 net.bridge.bridge-nf-call-ip6tables=1",
			// A fixed MAC address keeps the bridge from adopting a pod's.
			"ip link add "+lanBridge+" address "+n.LANMAC()+" type bridge forward_delay 0 mcast_snooping 0",
			"ip link set "+lanNIC+" master "+lanBridge,
			"ip link set "+lanBridge+" up")
	case PodsMacvlan:
		commands = append(commands,
			// Macvlan interfaces cannot reach their parent interface. The node needs one too, or
			// its kubelet could not probe its pods.
			"ip link add "+lanShim+" link "+lanNIC+" address "+n.shimMAC()+" type macvlan mode bridge",
			"ip link set "+lanShim+" up")
	case PodsRouted:
	}
	return commands
}

// lanPodSettings returns the setup commands for a node with pods on the LAN.
func lanPodSettings() []string {
	return []string{
		// The macvlan plugin leaves duplicate address detection on, which takes a second. Make new
		// namespaces inherit the node's setting.
		"sysctl -qw net.core.devconf_inherit_init_net=1",
		// A redirect would tell a pod to send Service traffic directly to another pod on the LAN,
		// which bypasses NAT.
		"sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.default.send_redirects=0",
		// The management network has no route back to the pods.
		"iptables -w -t nat -A POSTROUTING -s " + lanPrefix(0).Masked().String() + " -o " + managementNIC + " -j MASQUERADE",
	}
}

// masquerade returns commands that masquerade routed pods' traffic that leaves the cluster. Most
// network plugins do that; these rules follow Flannel's.
func masquerade() []string {
	return []string{
		"iptables -w -t nat -A POSTROUTING -s " + clusterCIDR + " -d " + clusterCIDR + " -j RETURN",
		"iptables -w -t nat -A POSTROUTING -s " + clusterCIDR + " ! -d 224.0.0.0/4 -j MASQUERADE",
	}
}

// cniNetwork is a CNI network configuration list.
type cniNetwork struct {
	Version string      `json:"cniVersion"`
	Name    string      `json:"name"`
	Plugins []cniPlugin `json:"plugins"`
}

type cniPlugin struct {
	Type         string          `json:"type"`
	Bridge       string          `json:"bridge,omitempty"`
	Master       string          `json:"master,omitempty"`
	Mode         string          `json:"mode,omitempty"`
	IPAM         *cniIPAM        `json:"ipam,omitempty"`
	Capabilities map[string]bool `json:"capabilities,omitempty"`
}

type cniIPAM struct {
	Type    string       `json:"type"`
	DataDir string       `json:"dataDir"`
	Ranges  [][]cniRange `json:"ranges"`
	Routes  []cniRoute   `json:"routes"`
}

type cniRange struct {
	Subnet  string `json:"subnet"`
	Start   string `json:"rangeStart,omitempty"`
	End     string `json:"rangeEnd,omitempty"`
	Gateway string `json:"gateway,omitempty"`
}

type cniRoute struct {
	Destination string `json:"dst"`
	Gateway     string `json:"gw,omitempty"`
}

// cniConfig returns the CNI configuration of n, which is one of nodes.
func cniConfig(n Node, nodes []Node) ([]byte, error) {
	ipam := &cniIPAM{Type: "host-local", DataDir: "/var/lib/cni/networks"}
	plugin := cniPlugin{IPAM: ipam}
	switch n.Pods {
	case PodsRouted:
		plugin.Type = "ptp"
		ipam.Ranges = [][]cniRange{{{Subnet: n.PodCIDR.String()}}}
		ipam.Routes = []cniRoute{{Destination: "0.0.0.0/0"}}
	case PodsBridge:
		plugin.Type, plugin.Bridge = "bridge", lanBridge
	case PodsMacvlan:
		plugin.Type, plugin.Master, plugin.Mode = "macvlan", lanNIC, "bridge"
	}
	if n.Pods.onLAN() {
		ipam.Ranges = [][]cniRange{
			{lanRange(n.LAN, n.PodRange, routerAddress)},
			{lanRange(n.LAN6, n.PodRange6, routerAddress6)},
		}
		ipam.Routes = lanPodRoutes(n, nodes)
	}
	network := cniNetwork{
		Version: "1.0.0", Name: "lab",
		Plugins: []cniPlugin{plugin, {Type: "portmap", Capabilities: map[string]bool{"portMappings": true}}},
	}
	return json.MarshalIndent(network, "", "  ")
}

func lanRange(of netip.Prefix, pods AddressRange, gateway string) cniRange {
	return cniRange{Subnet: of.Masked().String(), Start: pods.First.String(), End: pods.Last.String(), Gateway: gateway}
}

// lanPodRoutes returns the routes of a pod on the LAN. Replies reach clients directly or through
// the router, as an external real server's do. Services and the management network are reached
// through the pod's node, and routed pods through their own node, so that each node sees both
// directions.
func lanPodRoutes(n Node, nodes []Node) []cniRoute {
	node := n.LAN.Addr().String()
	routes := []cniRoute{
		{"0.0.0.0/0", routerAddress},
		{"::/0", routerAddress6},
		{serviceCIDR, node},
		{n.Management.Masked().String(), node},
	}
	for _, other := range nodes {
		if other.Pods == PodsRouted {
			routes = append(routes, cniRoute{other.PodCIDR.String(), other.LAN.Addr().String()})
		}
	}
	return routes
}
