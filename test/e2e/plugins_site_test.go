//go:build e2e && plugins

package e2e

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/plugins"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// exampleVIP is the address of the manual's first VirtualServer.
const exampleVIP = "192.168.11.200"

// pluginNodes are the only nodes, because two cores cannot emulate a third one with a real plugin.
// director2 is not in the pool until the power cut.
var pluginNodes = []string{director1, director2}

var defaultValues = flag.Bool("default-values", false, "test the network plugins with the chart's defaults, without the flow cache")

// pluginValues has a long Lease, because a starting plugin starves its node.
func pluginValues() []string {
	values := append([]string{serviceRange, "pool.election.leaseDuration=10s"}, egressValues...)
	if *defaultValues {
		return withCache(values)
	}
	// The flow cache attaches to the same interfaces as some plugins, and must coexist with them.
	return append(values, cacheValue)
}

// pluginSite is a lab with a real network plugin. Each node has a server pod and a client pod.
type pluginSite struct {
	*suite

	// services has cluster-NODE and local-NODE, named after their traffic policy and their pod's node.
	services map[string]*corev1.Service
	// processes and pods are the clients on the nodes.
	processes, pods []serviceClient
	kubectlLVS      string
}

type step struct {
	name string
	run  func(*pluginSite, *testing.T)
}

func newToolchain(t *testing.T) *toolchain.Toolchain {
	t.Helper()
	tools, err := toolchain.New(os.Stdout)
	noError(t, err)
	return tools
}

func newPluginSite(t *testing.T, plugin *cluster.Plugin) *pluginSite {
	p := &pluginSite{kubectlLVS: filepath.Join(t.TempDir(), "kubectl-lvs")}
	nodes := cluster.Defaults(*labName)
	nodes.Workers = 0
	nodes.MemoryMiB = 4096
	nodes.Plugin = plugin
	p.suite = newSuite(t, nodes, pluginValues()...)
	tools := newToolchain(t)
	tools.Root = p.deployment.Root
	noError(t, tools.Own(t.Context(), "./cmd/kubectl-lvs", p.kubectlLVS))
	return p
}

// runSteps deploys the workloads if they are missing, which takes a running plugin.
func (p *pluginSite) runSteps(t *testing.T, steps ...step) {
	if p.services == nil {
		p.deployPods(t)
		p.deployServices(t)
	}
	for _, step := range steps {
		if t.Run(step.name, func(t *testing.T) { step.run(p, t) }) {
			continue
		}
		for _, node := range pluginNodes {
			out, err := p.lab.Output(t.Context(), node, "sh", "-c", "ipvsadm -Ln; ip -br address; tail -n 10 "+plugins.Log)
			t.Logf("%s: %s (%v)", node, out, err)
		}
	}
}

func (p *pluginSite) deployPods(t *testing.T) {
	var pods []*corev1.Pod
	for _, node := range pluginNodes {
		withHostPort := readyPod("client", node)
		withHostPort.Spec.Containers[0].Ports[0].HostPort = 80
		pods = append(pods, readyPod("web", node), withHostPort)
	}
	p.startPods(t, pods...)
	for _, node := range pluginNodes {
		clients := p.nodeClients(t, node)
		p.processes = append(p.processes, clients[0])
		p.pods = append(p.pods, clients[1])
	}
}

func (p *pluginSite) deployServices(t *testing.T) {
	p.addLoopbackVIP(t, cluster.RS1, exampleVIP)
	p.addLoopbackVIP(t, cluster.RS2, exampleVIP)
	p.mustCreate(t, readme.Example(t))
	services := map[string]*corev1.Service{}
	for _, node := range pluginNodes {
		for _, policy := range []corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"} {
			service := serviceOfNode(strings.ToLower(string(policy)), node)
			service.Spec.ExternalTrafficPolicy = policy
			p.mustCreate(t, service)
			services[service.Name] = service
		}
	}
	for _, service := range services {
		p.awaitIngress(t, service, "")
	}
	p.services = services
}

// awaitIngress waits until a Service has an address, with the given mode unless that is empty.
func (p *pluginSite) awaitIngress(t *testing.T, service *corev1.Service, mode corev1.LoadBalancerIPMode) {
	t.Helper()
	await(t, 3*time.Minute, func() string {
		noError(t, p.api.Get(t.Context(), client.ObjectKeyFromObject(service), service))
		if ingress := service.Status.LoadBalancer.Ingress; len(ingress) == 0 || mode != "" && *ingress[0].IPMode != mode {
			return fmt.Sprintf("Service %s has %+v, want an address with the mode %q", service.Name, service.Status, mode)
		}
		return ""
	})
}

// serviceOfNode returns a Service for TCP and UDP port 80 that selects the server pod of one node.
func serviceOfNode(prefix, node string) *corev1.Service {
	target := intstr.FromInt32(cniPort)
	service := loadBalancer(prefix+"-"+node, 80, target, map[string]string{"kind": "web", "node": node})
	service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: "udp", Protocol: corev1.ProtocolUDP, Port: 80, TargetPort: target})
	return service
}

func serverOf(service *corev1.Service) string { return "web-" + service.Spec.Selector["node"] }

func (p *pluginSite) clients() []serviceClient {
	return slices.Concat([]serviceClient{outsideClient(cluster.Client), outsideClient(cluster.Far)}, p.processes, p.pods)
}

// awaitWhy waits until the JSON output of kubectl lvs why contains a text.
func (p *pluginSite) awaitWhy(t *testing.T, subject, want string) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		out, err := exec.CommandContext(t.Context(), p.kubectlLVS, "why", subject, "-o", "json", "--kubeconfig", p.lab.Kubeconfig()).CombinedOutput()
		if !strings.Contains(string(out), want) {
			return fmt.Sprintf("why %s does not print %q (%v): %s", subject, want, err, out)
		}
		return ""
	})
}
