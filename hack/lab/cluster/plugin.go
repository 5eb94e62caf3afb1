package cluster

import (
	"context"
	"fmt"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
)

// Plugin describes the files of a network plugin. The nodes become Ready without it, but cannot start
// pods until the caller runs its daemons.
type Plugin struct {
	// Programs maps names in node.ImagesDir to files on this host.
	Programs map[string]string `json:"programs"`
	// CNIConfig is the network configuration list of all nodes.
	CNIConfig string `json:"cniConfig"`
}

// PluginKubeconfig is an administrator's kubeconfig on the nodes of a lab with a Plugin.
const PluginKubeconfig = "/etc/kubernetes/plugin.kubeconfig"

// storePlugin adds the plugin's programs to the image disk.
func (l *Lab) storePlugin() error {
	if l.config.Plugin == nil {
		return nil
	}
	for name, file := range l.config.Plugin.Programs {
		content, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(l.path("images", name), content, 0o755)
		}
		if err != nil {
			return fmt.Errorf("storing the network plugin: %w", err)
		}
	}
	return nil
}

// RemoveProxy stops a node's kube-proxy until the next boot, and deletes its rules.
func (l *Lab) RemoveProxy(ctx context.Context, name string) error {
	script := fmt.Sprintf(`[ -e %[2]s ] && exit
		touch %[2]s
		kill $(pidof %[1]s)
		while pidof %[1]s > /dev/null; do sleep 1; done
		iptables-save | grep -v KUBE- | iptables-restore`, kubeProxy, node.HoldFile(kubeProxy))
	if _, err := l.Output(ctx, name, "sh", "-c", script); err != nil {
		return fmt.Errorf("removing kube-proxy: %w", err)
	}
	return nil
}
