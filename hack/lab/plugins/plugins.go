// Package plugins runs the real Cilium and Calico in a lab. Their daemons are processes on the nodes,
// because a lab cannot pull images. Start with NewCilium or NewCalico.
package plugins

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// Log is the file on each node that receives the output of the plugin's daemons.
const Log = node.LogDir + "/plugin.log"

// startTimeout is several times what an emulated node needs to start a plugin.
const startTimeout = 10 * time.Minute

// prelude starts each script. Its function supervise keeps a daemon running, as a kubelet would.
const prelude = `set -e
export PATH=` + node.ImagesDir + `:$PATH GODEBUG=asyncpreemptoff=1 GOGC=400
supervise() {
	setsid sh -c 'renice -n 10 -p $$; while :; do "$@"; sleep 1; done' supervise "$@" >> ` + Log + ` 2>&1 < /dev/null &
}
`

// cniConfig chains a plugin with portmap, which provides host ports.
func cniConfig(plugin string) string {
	return `{"cniVersion": "1.0.0", "name": "lab", "plugins": [` + plugin + `, {"type": "portmap", "capabilities": {"portMappings": true}}]}`
}

// onNodes runs a script on all nodes at once.
func onNodes(ctx context.Context, lab *cluster.Lab, script string) error {
	limited, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var group errgroup.Group
	for _, n := range lab.Config().Nodes() {
		group.Go(func() error {
			if _, err := lab.Output(limited, n.Name, "sh", "-c", prelude+script); err != nil {
				log, _ := lab.Output(ctx, n.Name, "tail", "-n", "30", Log)
				return fmt.Errorf("%w\n%s", err, log)
			}
			return nil
		})
	}
	return group.Wait()
}

// kubectl runs one command after another as the lab's administrator.
func kubectl(ctx context.Context, tools *toolchain.Toolchain, lab *cluster.Lab, commands ...[]string) error {
	program, err := tools.Asset(ctx, "kubectl")
	if err != nil {
		return err
	}
	for _, args := range commands {
		if _, err := machine.Run(ctx, "", program, append([]string{"--kubeconfig", lab.Kubeconfig()}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// installCRDs returns the kubectl commands that install the CRDs of a directory tree.
func installCRDs(dir string) [][]string {
	return [][]string{
		{"apply", "--server-side", "--recursive", "-f", dir},
		{"wait", "--for=condition=Established", "--timeout=5m", "crd", "--all"},
	}
}
