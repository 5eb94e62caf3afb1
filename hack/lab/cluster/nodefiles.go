package cluster

import (
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
)

// Images that every node has.
const (
	pauseImage = "lvs-lab.local/pause:1"
	// ResponderImage answers HTTP and UDP on port 80 with the pod's name. See hack/lab/responder.
	ResponderImage = "lvs-lab.local/responder:1"
)

// containerdSocket is containerd's default socket, which ctr and the node agent also use.
const containerdSocket = "/run/containerd/containerd.sock"

// workerServiceNice is the nice value of a worker's system services. Pods get CPU time as a cgroup,
// whatever their own nice value. At 0, pods stall for seconds while another pod starts or iptables
// rules are written. At 19, a pod takes over a minute to start beside busy ones.
const workerServiceNice = 10

// directorServiceNice is the same for a director node. The director must not stall when the API
// server returns and all its clients reconnect at once.
const directorServiceNice = 19

// boot returns the boot configuration for a node's agent.
func (l *Lab) boot(n Node) node.Boot {
	nice := workerServiceNice
	// A plugin's agent would leave no CPU time to services with the lowest priority.
	if n.Director && l.config.Plugin == nil {
		nice = directorServiceNice
	}
	return node.Boot{
		Hostname: n.Name,
		Setup:    l.setup(n),
		Services: []node.Service{
			{
				Name:  "containerd",
				Args:  []string{"containerd"},
				Nice:  nice,
				Ready: containerdSocket,
				Then:  [][]string{{"sh", "-c", "for i in " + node.ImagesDir + "/*.tar; do ctr -n k8s.io images import --local $i || exit; done; " + fillPlaceholders}},
			},
			{Name: "kubelet", Args: l.kubeletArgs(n), Nice: nice},
			{Name: kubeProxy, Nice: nice, Args: []string{"sh", "-c", "exec " + kubeProxy + " --proxy-mode=$(cat " + proxyModeFile + ") " +
				"--kubeconfig=/etc/kubernetes/kube-proxy.kubeconfig --cluster-cidr=" + clusterCIDR + " --hostname-override=" + n.Name}},
		},
	}
}

func (l *Lab) kubeletArgs(n Node) []string {
	args := []string{
		"kubelet", "--config=/etc/kubernetes/kubelet.yaml", "--kubeconfig=/etc/kubernetes/kubelet.kubeconfig",
		"--hostname-override=" + n.Name, "--node-ip=" + l.config.InternalIP(n).String(),
		"--root-dir=/var/lib/kubelet", "--cert-dir=/var/lib/kubelet/pki", "--housekeeping-interval=1m",
	}
	if n.Director {
		args = append(args, "--node-labels="+DirectorLabel+"=true")
	}
	return args
}

func (l *Lab) setup(n Node) [][]string {
	commands := []string{
		// kube-proxy sets the conntrack limits at startup, and exits if it cannot.
		"modprobe nf_conntrack",
		"sysctl -qw net.ipv4.ip_forward=1",
		"sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.all.accept_dad=0",
	}
	if n.Pods.onLAN() {
		commands = append(commands, lanPodSettings()...)
	}
	if l.config.Plugin == nil {
		commands = append(commands, masquerade()...)
	}
	commands = append(commands, n.lanLinkCommands()...)
	commands = append(commands,
		"ip address add "+n.LAN.String()+" dev "+n.lanLink(),
		"ip address add "+n.LAN6.String()+" dev "+n.lanLink()+" nodad",
		"ip address add "+n.Management.String()+" dev "+managementNIC,
		"ip link set "+managementNIC+" up",
		"ip route add default via "+controlAddress,
		"ip route add "+farNetwork+" via "+routerAddress,
		"ip route add "+farNetwork6+" via "+routerAddress6)
	for _, other := range l.config.Nodes() {
		if other.Name != n.Name && other.Pods == PodsRouted && l.config.Plugin == nil {
			commands = append(commands, fmt.Sprintf("ip route add %s via %s", other.PodCIDR, l.config.InternalIP(other)))
		}
	}
	var setup [][]string
	for _, command := range commands {
		setup = append(setup, strings.Fields(command))
	}
	return setup
}

// overlay returns the node's individual files by path.
func (l *Lab) overlay(n Node, creds *credentials) (map[string][]byte, error) {
	network, err := cniConfig(n, l.config.Nodes())
	if err != nil {
		return nil, fmt.Errorf("writing the pod network of %s: %w", n.Name, err)
	}
	dns := ""
	if l.config.DNS {
		dns = "clusterDomain: cluster.local\nclusterDNS: [" + DNSAddress + "]\n"
	}
	hosts := "127.0.0.1 localhost\n::1 localhost\n"
	for _, other := range l.config.Nodes() {
		hosts += l.config.InternalIP(other).String() + " " + other.Name + "\n"
	}
	files := map[string][]byte{
		"/etc/hostname":                         []byte(n.Name + "\n"),
		"/etc/hosts":                            []byte(hosts),
		"/etc/machine-id":                       fmt.Appendf(nil, "%032x\n", n.Number),
		cniConfigFile:                           network,
		"/etc/kubernetes/ca.crt":                creds.ca,
		"/etc/kubernetes/kubelet.yaml":          []byte(kubeletConfig + dns),
		"/etc/kubernetes/kubelet.kubeconfig":    creds.kubeconfig(nodeUser(n.Name)),
		"/etc/kubernetes/kube-proxy.kubeconfig": creds.kubeconfig(proxyUser),
		proxyModeFile:                           []byte(ProxyIPTables + "\n"),
	}
	if plugin := l.config.Plugin; plugin != nil {
		files[cniConfigFile] = []byte(plugin.CNIConfig)
		files[PluginKubeconfig] = creds.kubeconfig(adminUser)
	}
	return files, nil
}

const cniConfigFile = "/etc/cni/net.d/10-lab.conflist"

// containerdConfigs has a configuration for each major version. Both rarely collect statistics.
// Nothing reads them, and once a second costs a tenth of an emulated CPU.
var containerdConfigs = map[int]string{1: containerd1Config, 2: containerd2Config}

const containerd1Config = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "` + pauseImage + `"
  disable_apparmor = true
  stats_collect_period = 3600
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "` + rootfs.CNIDir + `"
`

const containerd2Config = `version = 3
[plugins."io.containerd.cri.v1.images"]
  snapshotter = "overlayfs"
  stats_collect_period = 3600
[plugins."io.containerd.cri.v1.images".pinned_images]
  sandbox = "` + pauseImage + `"
[plugins."io.containerd.cri.v1.runtime"]
  disable_apparmor = true
  stats_collect_period = "1h"
  stats_retention_period = "2h"
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
  BinaryName = "` + rootfs.BinDir + `/runc"
  SystemdCgroup = false
[plugins."io.containerd.cri.v1.runtime".cni]
  bin_dirs = ["` + rootfs.CNIDir + `"]
  conf_dir = "/etc/cni/net.d"
`

// kubeletConfig has a short node Lease, to match the controller manager's short grace period.
const kubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false
enforceNodeAllocatable: ["none"]
containerRuntimeEndpoint: unix://` + containerdSocket + `
authentication:
  anonymous: {enabled: false}
  webhook: {enabled: true}
  x509: {clientCAFile: /etc/kubernetes/ca.crt}
authorization: {mode: Webhook}
makeIPTablesUtilChains: false
resolvConf: ""
# Without eviction thresholds, the kubelet does not collect pod statistics every 10 s.
evictionHard: {}
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
volumeStatsAggPeriod: -1s
# The Lease is the only heartbeat. A short nodeStatusUpdateFrequency would also update the
# Node object, which wakes every program that watches Nodes.
nodeLeaseDurationSeconds: 12
`
