package rigtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	"github.com/lvs-operator/lvs-operator/hack/rig/memipvs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// conntrackRules turn connection tracking on, as kube-proxy's rules do on a real node.
const conntrackRules = `table inet kube-proxy {
	chain forward { type filter hook forward priority filter; ct state invalid drop; }
}`

// Node is a host with a Node object. Its daemons run only after a call of their Start method.
type Node struct {
	network.Host
	Director, Agent, Manager *Daemon
	// FlowCache applies to the next start of the agent.
	FlowCache bool
	// DefaultMetrics omits the flag that enables the series which name workloads, from the next start of a daemon.
	DefaultMetrics bool

	api  objects.Client
	pods int
}

// AddDirector adds the next director node to the pool and starts its director. It does not wait
// for the director to become ready.
func (r *Rig) AddDirector(t *testing.T) *Node {
	t.Helper()
	node := r.AddDirectorNode(t)
	node.Director.Start(t)
	return node
}

// AddDirectorNode is AddDirector without starting the director.
func (r *Rig) AddDirectorNode(t *testing.T) *Node {
	t.Helper()
	node := r.AddNode(t, network.Director(len(r.Directors)+1), map[string]string{objects.DirectorLabel: "true"})
	r.Directors = append(r.Directors, node)
	return node
}

// AddNode boots a host and creates its Node object.
func (r *Rig) AddNode(t *testing.T, host network.Host, labels map[string]string) *Node {
	t.Helper()
	host.Sysctls = append(host.Sysctls, "net.ipv4.ip_forward=1")
	host.SeparateManagement = host.SeparateManagement || r.SeparateManagement
	n := &Node{Host: host, api: r.API, FlowCache: *flowCache}
	n.Director = &Daemon{node: n, component: "director", metricsPort: 7957, healthPort: 7958, command: func(pod *corev1.Pod) []string {
		return network.DirectorCommand(n.Name, n.withSeries("--pod-uid", string(pod.UID))...)
	}}
	n.Director.Env = []string{memipvs.JournalEnv + "=" + filepath.Join(network.StateDir(n.Name), "ipvs")}
	n.Agent = &Daemon{node: n, component: "realserver", metricsPort: 7960, healthPort: 7961, command: func(*corev1.Pod) []string {
		if n.FlowCache {
			return network.AgentCommand(n.Name, n.withSeries("--flow-cache")...)
		}
		return network.AgentCommand(n.Name, n.withSeries()...)
	}}
	n.Manager = &Daemon{node: n, component: "manager", metricsPort: 7962, healthPort: 7963, command: func(*corev1.Pod) []string {
		return []string{network.BinDir + "/manager", "--kubeconfig", network.Kubeconfig("manager"), "--services-without-class"}
	}}
	r.nodes = append(r.nodes, n)
	n.Boot(t)
	Must(t, r.API.AddNode(t.Context(), host, labels))
	return n
}

// withSeries adds the limit that the chart sets if Prometheus is used, because scenarios observe traffic through metrics.
func (n *Node) withSeries(flags ...string) []string {
	if n.DefaultMetrics {
		return flags
	}
	return append(flags, "--metrics-max-series=20000")
}

// Boot is PowerOn without the daemons.
func (n *Node) Boot(t *testing.T) {
	t.Helper()
	Must(t, network.Add(context.Background(), n.Host))
	_, err := network.Run(context.Background(), n.Name, conntrackRules, "nft", "-f", "-")
	Must(t, err)
}

// withBootID returns the prefix of a command that sees an ID of the node's current boot, instead of the shared
// kernel's. The mount is private, because network.Start gives each program its own mount namespace.
func (n *Node) withBootID(t *testing.T) []string {
	t.Helper()
	// A power cut deletes the file.
	file := filepath.Join(network.StateDir(n.Name), "boot_id")
	if _, err := os.Stat(file); err != nil {
		Must(t, os.WriteFile(file, []byte(uuid.NewUUID()+"\n"), 0o444))
	}
	return []string{"sh", "-c", `mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`, file}
}

func (n *Node) daemons() []*Daemon { return []*Daemon{n.Director, n.Agent, n.Manager} }

func (n *Node) stopProbes() {
	for _, daemon := range n.daemons() {
		daemon.stopProbe()
	}
}

// String returns the node's name.
func (n *Node) String() string { return n.Name }

// PowerOff cuts the node's power. Its Node and Pod objects stay Ready, as they do in a real cluster
// for most of a minute.
func (n *Node) PowerOff(t *testing.T) {
	t.Helper()
	n.stopProbes()
	Must(t, network.PowerOff(t.Context(), n.Name))
}

// PowerOn boots the node with an empty kernel and restarts the daemons that have a pod.
func (n *Node) PowerOn(t *testing.T) {
	t.Helper()
	n.Boot(t)
	for _, daemon := range n.daemons() {
		if daemon.pod != nil {
			daemon.Start(t)
		}
	}
}

// Cut partitions the node until the returned function is called or the test ends.
func (n *Node) Cut(t *testing.T, partitions ...network.Partition) (heal func()) {
	t.Helper()
	heal = func() { Must(t, network.Heal(n.Name)) }
	t.Cleanup(heal)
	for _, partition := range partitions {
		Must(t, network.Cut(t.Context(), n.Name, partition))
	}
	return heal
}

// Patch applies a JSON merge patch to the Node object. Cleanups may call it.
func (n *Node) Patch(t *testing.T, patch string) {
	t.Helper()
	mergePatch(t, n.api, &corev1.Node{Name: n.Name}, patch)
}

// Cordon sets spec.unschedulable.
func (n *Node) Cordon(t *testing.T, cordoned bool) {
	t.Helper()
	n.Patch(t, fmt.Sprintf(`{"spec":{"unschedulable":%t}}`, cordoned))
}

// Label sets a label of the Node object.
func (n *Node) Label(t *testing.T, key, value string) {
	t.Helper()
	n.Patch(t, fmt.Sprintf(`{"metadata":{"labels":{%q:%q}}}`, key, value))
}

// Unlabel removes a label from the Node object.
func (n *Node) Unlabel(t *testing.T, key string) {
	t.Helper()
	n.Patch(t, fmt.Sprintf(`{"metadata":{"labels":{%q:null}}}`, key))
}

// AddPod starts a Ready pod in the default namespace that answers on port 80 with its name. The pod
// is a network namespace behind a veth pair, as with a routing network plugin. Only its own node
// has a route to it. The name is also its host name for Sh, and must have at most 13 characters.
func (n *Node) AddPod(t *testing.T, name string, labels map[string]string) *corev1.Pod {
	t.Helper()
	pod := n.startPod(t, name, labels)
	Must(t, n.api.AddPod(t.Context(), pod))
	return pod
}

// AddDualStackPod is AddPod for a pod that also has an IPv6 address. It enables IPv6 forwarding.
func (n *Node) AddDualStackPod(t *testing.T, name string, labels map[string]string) *corev1.Pod {
	t.Helper()
	pod := n.startPod(t, name, labels)
	ip, link := "fd00::"+strings.ReplaceAll(pod.Status.PodIP, ".", ":"), fmt.Sprintf("veth%d", n.pods)
	Must(t, network.Sysctl(n.Name, "net.ipv6.conf.all.forwarding=1"))
	Must(t, network.Batch(t.Context(), "ip", []string{"address add fe80::1/64 dev " + link, "route add " + ip + " dev " + link}, "-n", n.Name))
	Must(t, network.Batch(t.Context(), "ip", []string{"address add " + ip + " dev eth0 nodad", "route add default via fe80::1 dev eth0"}, "-n", name))
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}, {IP: ip}}
	Must(t, n.api.AddPod(t.Context(), pod))
	return pod
}

// startPod starts a pod with IPv4, and returns its object without creating it.
func (n *Node) startPod(t *testing.T, name string, labels map[string]string) *corev1.Pod {
	t.Helper()
	n.pods++
	subnet := "10.244." + n.IP()[strings.LastIndex(n.IP(), ".")+1:]
	ip, gateway, link := fmt.Sprintf("%s.%d", subnet, n.pods+1), subnet+".1", fmt.Sprintf("veth%d", n.pods)
	ctx := t.Context()
	Must(t, network.Batch(ctx, "ip", []string{
		"netns add " + name, "link add " + link + " netns " + n.Name + " type veth peer name eth0 netns " + name,
	}))
	Must(t, network.Batch(ctx, "ip", []string{
		"link set " + link + " up", "address add " + gateway + "/32 dev " + link, "route add " + ip + " dev " + link,
	}, "-n", n.Name))
	Must(t, network.Batch(ctx, "ip", []string{
		"link set lo up", "link set eth0 up", "address add " + ip + "/32 dev eth0",
		"route add " + gateway + " dev eth0", "route add default via " + gateway,
	}, "-n", name))
	Respond(t, name, ":80")
	pod := objects.Pod(metav1.NamespaceDefault, name, n.Host, ip)
	pod.Labels = labels
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	return pod
}

// AwaitRealServers waits until the node's kernel has n real servers with a positive weight for
// port 80 of a VIP.
func (n *Node) AwaitRealServers(t *testing.T, vip string, want int) {
	t.Helper()
	Eventually(t, 2*time.Minute, func() error {
		table, err := network.Run(t.Context(), n.Name, "", "ipvsadm", "-Sn")
		up := 0
		for line := range strings.Lines(table) {
			if strings.HasPrefix(line, "-a -t "+HTTP(vip)+" ") && !strings.Contains(line, " -w 0") {
				up++
			}
		}
		if err == nil && up != want {
			err = fmt.Errorf("%s forwards %s to %d real servers, want %d", n, vip, up, want)
		}
		return err
	})
}
