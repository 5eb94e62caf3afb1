package agent

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

// defaultStateDir differs from those of the director and of "realserver run", because one node can
// run all three.
const defaultStateDir = netns.DefaultStateDir + "/agent"

type options struct {
	flags *pflag.FlagSet

	node, kubeconfig  string
	controlPlane      netip.AddrPort
	pod               types.NamespacedName
	criSocket, netns  string
	metrics, health   string
	sysctls, stateDir string
	flowCache         bool
	maxFlows          uint32
	maxSeries         uint32
	logLevel          slog.Level
	logFormat         logging.Format
	// apiServer is the value of KUBERNETES_SERVICE_HOST.
	apiServer string
}

// parse parses the arguments after "agent".
func parse(args []string, getenv func(string) string) (options, error) {
	o := options{apiServer: getenv("KUBERNETES_SERVICE_HOST")}
	hostname, _ := os.Hostname()
	level, pod := "info", ""
	f := pflag.NewFlagSet("realserver agent", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&o.node, "node-name", strings.ToLower(hostname), "name of the Node that this agent runs on")
	f.StringVar(&pod, "pod", "",
		"this agent's pod as `NAMESPACE/NAME`; if set, the agent cleans up on exit when its DaemonSet no longer selects the node")
	f.StringVar(&o.criSocket, "cri-socket", "",
		"socket of the container runtime (default: the first of "+strings.Join(podnetns.DefaultSockets(), ", ")+" that accepts a connection)")
	f.StringVar(&o.netns, "netns-dir", "",
		"directory of the pods' network namespaces, if the container runtime does not use "+podnetns.DefaultNetNS)
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	controlplane.AddFlag(f, &o.controlPlane)
	f.StringVar(&o.metrics, "metrics-bind-address", "127.0.0.1:7960", "address and port for /metrics; 0 disables it")
	f.Uint32Var(&o.maxSeries, "metrics-max-series", 0,
		"limit for the series that name VirtualServers, Services and pods, such as 20000; the default of 0 disables them")
	f.StringVar(&o.health, "health-bind-address", "127.0.0.1:7961", "address and port for /healthz, /readyz and the live data of kubectl lvs; 0 disables them")
	f.StringVar(&o.sysctls, "proc-sys-net", netns.DefaultSysctls, "mount point of the node's /proc/sys/net")
	f.StringVar(&o.stateDir, "state-dir", defaultStateDir, "directory that records the original settings; it must survive a restart of the process and be cleared by a reboot")
	f.BoolVar(&o.flowCache, "flow-cache", false, "forward the packets of open flows with eBPF, also for this node's director; needs Linux 5.11")
	f.Uint32Var(&o.maxFlows, "flow-cache-max-flows", flowcache.DefaultFlows, "number of flows that the cache holds; each takes 232 bytes")
	f.StringVar(&level, "log-level", level, "debug, info, warn or error")
	f.Var(&o.logFormat, "log-format", "text or json")
	o.flags = f
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if rest := f.Args(); len(rest) > 0 {
		return o, fmt.Errorf("unknown argument %q; see --help", rest[0])
	}
	if err := o.logLevel.UnmarshalText([]byte(level)); err != nil {
		return o, fmt.Errorf("--log-level %q must be debug, info, warn or error", level)
	}
	var err error
	if o.pod, err = parsePod(pod); err != nil {
		return o, err
	}
	return o, o.validate()
}

func (o *options) validate() error {
	if errs := validation.IsDNS1123Subdomain(o.node); len(errs) > 0 {
		return fmt.Errorf("--node-name %q is not a valid node name: %s", o.node, strings.Join(errs, "; "))
	}
	if o.maxFlows < flowcache.MinFlows || o.maxFlows > flowcache.MaxFlows {
		return fmt.Errorf("--flow-cache-max-flows %d must be between %d and %d", o.maxFlows, flowcache.MinFlows, flowcache.MaxFlows)
	}
	for _, path := range []struct{ flag, value string }{
		{"proc-sys-net", o.sysctls}, {"state-dir", o.stateDir}, {"cri-socket", o.criSocket}, {"netns-dir", o.netns},
	} {
		optional := path.flag == "cri-socket" || path.flag == "netns-dir"
		if !filepath.IsAbs(path.value) && (!optional || path.value != "") {
			return fmt.Errorf("--%s %q must be an absolute path", path.flag, path.value)
		}
	}
	for _, at := range []struct{ flag, value string }{{"metrics-bind-address", o.metrics}, {"health-bind-address", o.health}} {
		if _, err := listen.Address(at.value); err != nil {
			return fmt.Errorf("--%s %q: %w", at.flag, at.value, err)
		}
	}
	return nil
}

// sockets returns the candidate sockets of the container runtime.
func (o *options) sockets() []string {
	if o.criSocket != "" {
		return []string{o.criSocket}
	}
	return podnetns.DefaultSockets()
}
