package agent

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/realserver/podnetns"
)

// defaultStateDir is beside a director's, and beside that of realserver run: a
// node may have all of them.
const defaultStateDir = kernel.DefaultStateDir + "/agent"

// options are the flags of the agent.
type options struct {
	flags *pflag.FlagSet

	node, kubeconfig  string
	pod               types.NamespacedName
	criSocket, netns  string
	metrics, health   string
	sysctls, stateDir string
	logLevel          slog.Level
	// apiServer is where a pod is told that the API server is.
	apiServer string
}

// parse reads the command line, without the word agent. The environment only
// supplies what a pod is told that way: the API server's address.
func parse(args []string, getenv func(string) string) (options, error) {
	o := options{apiServer: getenv("KUBERNETES_SERVICE_HOST")}
	hostname, _ := os.Hostname()
	level, pod := "info", ""
	f := pflag.NewFlagSet("realserver agent", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&o.node, "node-name", strings.ToLower(hostname), "name of the Node that this agent runs on")
	f.StringVar(&pod, "pod", "",
		"this agent's pod, as `NAMESPACE/NAME`: when its DaemonSet selects the node no more, it gives the node back at its end")
	f.StringVar(&o.criSocket, "cri-socket", "",
		"socket of the container runtime (default: the first that accepts a connection of "+strings.Join(podnetns.DefaultSockets(), ", ")+")")
	f.StringVar(&o.netns, "netns-dir", "",
		"folder of the pods' network namespaces, if the container runtime keeps them elsewhere than in "+podnetns.DefaultNetNS)
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	f.StringVar(&o.metrics, "metrics-bind-address", "127.0.0.1:7960", "address and port to serve /metrics on; 0 serves none")
	f.StringVar(&o.health, "health-bind-address", "127.0.0.1:7961", "address and port to serve /healthz and /readyz on; 0 serves none")
	f.StringVar(&o.sysctls, "proc-sys-net", kernel.DefaultSysctls, "where the node's /proc/sys/net is mounted")
	f.StringVar(&o.stateDir, "state-dir", defaultStateDir, "directory for what was found before; it must outlive the process and go with a reboot")
	f.StringVar(&level, "log-level", level, "debug, info, warn or error")
	o.flags = f
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if rest := f.Args(); len(rest) > 0 {
		return o, fmt.Errorf("unknown argument %q; see --help", rest[0])
	}
	if err := o.logLevel.UnmarshalText([]byte(level)); err != nil {
		return o, fmt.Errorf("--log-level %q is none of debug, info, warn, error", level)
	}
	var err error
	if o.pod, err = parsePod(pod); err != nil {
		return o, err
	}
	return o, o.validate()
}

func (o *options) validate() error {
	if errs := validation.IsDNS1123Subdomain(o.node); len(errs) > 0 {
		return fmt.Errorf("--node-name %q is no name of a Node: %s", o.node, strings.Join(errs, "; "))
	}
	for _, path := range []struct{ flag, value string }{
		{"proc-sys-net", o.sysctls}, {"state-dir", o.stateDir}, {"cri-socket", o.criSocket}, {"netns-dir", o.netns},
	} {
		optional := path.flag == "cri-socket" || path.flag == "netns-dir"
		if !filepath.IsAbs(path.value) && (!optional || path.value != "") {
			return fmt.Errorf("--%s %q is no absolute path", path.flag, path.value)
		}
	}
	for _, at := range []struct{ flag, value string }{{"metrics-bind-address", o.metrics}, {"health-bind-address", o.health}} {
		if _, err := listen.Address(at.value); err != nil {
			return fmt.Errorf("--%s %q: %w", at.flag, at.value, err)
		}
	}
	return nil
}

// sockets are the paths where the agent looks for the container runtime.
func (o *options) sockets() []string {
	if o.criSocket != "" {
		return []string{o.criSocket}
	}
	return podnetns.DefaultSockets()
}
