package plugins

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// ciliumValues disables what needs cilium-operator, Envoy or further programs.
const ciliumValues = "ipam.mode=kubernetes,cni.customConf=true,cgroup.autoMount.enabled=false,cgroup.hostRoot=/sys/fs/cgroup," +
	"l7Proxy=false,envoy.enabled=false,hubble.enabled=false,healthChecking=false,endpointHealthChecking.enabled=false"

// restartCilium starts the agent or makes it read its configuration again, and waits until it is ready.
// The agent reports readiness before it has replaced the programs of the host, whose identity is 1.
const restartCilium = `
if [ -e /host ]; then
	old=$(pidof cilium-agent) && kill $old && while kill -0 $old 2> /dev/null; do sleep 1; done
	: > ` + Log + `
else
	ln -s / /host
	ln -s ` + node.ImagesDir + `/cilium-cni ` + rootfs.CNIDir + `
	mount -t bpf bpf /sys/fs/bpf
	mkdir -p ` + ciliumLibrary + `/include/bpf
	export K8S_NODE_NAME=$(hostname) CILIUM_K8S_NAMESPACE=kube-system
	supervise cilium-agent --config-dir=/etc/cilium --k8s-kubeconfig-path=` + cluster.PluginKubeconfig + `
fi
until curl -sf -H 'brief: true' http://127.0.0.1:9879/healthz; do sleep 5; done
until grep 'Reloaded endpoint BPF program' ` + Log + ` | grep -qw identity=1; do sleep 3; done`

// Cilium is the version that hack/tools/cilium pins.
type Cilium struct {
	// Plugin belongs in the lab's Config.
	Plugin cluster.Plugin

	tools *toolchain.Toolchain
	// source is the directory of the Go module, which includes the chart, the CRDs and the BPF code.
	source string
}

// NewCilium builds Cilium's programs, unless they are cached.
func NewCilium(ctx context.Context, tools *toolchain.Toolchain) (_ *Cilium, err error) {
	c := &Cilium{tools: tools, Plugin: cluster.Plugin{Programs: map[string]string{}, CNIConfig: cniConfig(`{"type": "cilium-cni"}`)}}
	for _, name := range []string{"cilium-agent", "cilium-cni"} {
		if c.Plugin.Programs[name], err = tools.Ensure(ctx, name); err != nil {
			return nil, err
		}
	}
	if c.source, err = tools.ModuleDir(ctx, "cilium-agent", "github.com/cilium/cilium"); err != nil {
		return nil, err
	}
	return c, machine.Install(ctx, tools.Progress, machine.Need{File: clang, Package: clang})
}

// Install prepares a lab for Configure, and compiles the agents' BPF programs until ctx ends.
func (c *Cilium) Install(ctx context.Context, lab *cluster.Lab) error {
	commands := installCRDs(filepath.Join(c.source, "pkg/k8s/apis/cilium.io/client/crds"))
	for _, n := range lab.Config().Nodes() {
		commands = append(commands, []string{"patch", "node", n.Name, "-p", fmt.Sprintf(`{"spec":{"podCIDR":%q}}`, n.PodCIDR)})
	}
	if err := kubectl(ctx, c.tools, lab, commands...); err != nil {
		return err
	}
	return compiler{cache: c.tools.Cache, sourceDir: filepath.Join(c.source, "bpf")}.start(ctx, lab)
}

// Configure starts or restarts the agents with values of Cilium's chart, in the format of helm --set.
// It removes kube-proxy for good once the values replace it.
func (c *Cilium) Configure(ctx context.Context, lab *cluster.Lab, values string) error {
	settings, err := c.applyConfig(ctx, lab, values)
	if err != nil {
		return err
	}
	if settings["kube-proxy-replacement"] == "true" {
		for _, n := range lab.Config().Nodes() {
			if err := lab.RemoveProxy(ctx, n.Name); err != nil {
				return err
			}
		}
	}
	var script strings.Builder
	script.WriteString("rm -rf /etc/cilium; mkdir /etc/cilium\n")
	for key, value := range settings {
		fmt.Fprintf(&script, "printf %%s '%s' > /etc/cilium/%s\n", strings.ReplaceAll(value, "'", `'\''`), key)
	}
	return onNodes(ctx, lab, script.String()+restartCilium)
}

// applyConfig renders the chart's ConfigMap, stores it in the cluster and returns its data.
func (c *Cilium) applyConfig(ctx context.Context, lab *cluster.Lab, values string) (map[string]string, error) {
	helm, err := c.tools.Helm(ctx)
	if err != nil {
		return nil, err
	}
	text, err := machine.Run(ctx, c.source, helm, "template", "cilium", "install/kubernetes/cilium", "--namespace", "kube-system",
		"--show-only", "templates/cilium-configmap.yaml", "--set", ciliumValues, "--set", values)
	if err != nil {
		return nil, err
	}
	var config corev1.ConfigMap
	if err := yaml.Unmarshal([]byte(text), &config); err != nil {
		return nil, fmt.Errorf("parsing Cilium's ConfigMap: %w", err)
	}
	file := filepath.Join(filepath.Dir(lab.Kubeconfig()), "cilium-config.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return nil, err
	}
	return config.Data, kubectl(ctx, c.tools, lab, []string{"apply", "-f", file})
}
