package plugins

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// CalicoPollInterval is how often Calico detects the addresses of its node.
const CalicoPollInterval = 5 * time.Second

const calicoCNI = `{"type": "calico", "log_level": "warn", "datastore_type": "kubernetes", "mtu": 1450, "ipam": {"type": "calico-ipam"},
	"policy": {"type": "k8s"}, "kubernetes": {"kubeconfig": "` + cluster.PluginKubeconfig + `"}}`

// startCalico runs Calico without BIRD: Felix programs the routes. The nodes forward IPv6 and detect
// their IPv6 address, as in a dual-stack cluster.
const startCalico = `
[ -e /var/lib/calico/nodename ] && exit
mkdir -p /var/lib/calico /var/run/calico
for name in calico calico-ipam; do ln -sf ` + node.ImagesDir + `/calico ` + rootfs.CNIDir + `/$name; done
for name in iptables ip6tables; do
	for suffix in "" -save -restore; do ln -sf xtables-nft-multi /usr/sbin/$name-nft$suffix; done
done
sysctl -qw net.ipv6.conf.all.forwarding=1
export DATASTORE_TYPE=kubernetes KUBECONFIG=` + cluster.PluginKubeconfig + ` NODENAME=$(hostname) CALICO_NETWORKING_BACKEND=vxlan
export IP=autodetect IP6=autodetect IP_AUTODETECTION_METHOD=interface=eth0
export CALICO_IPV4POOL_CIDR=` + cluster.PodCIDR + ` CALICO_IPV4POOL_IPIP=Always
export FELIX_FELIXHOSTNAME=$NODENAME FELIX_DATASTORETYPE=kubernetes FELIX_PROGRAMCLUSTERROUTES=Enabled FELIX_IPTABLESBACKEND=NFT
export FELIX_USAGEREPORTINGENABLED=false FELIX_XDPENABLED=false FELIX_IPV6SUPPORT=false FELIX_DebugSkipCTLBCleanup=true
export FELIX_DEFAULTENDPOINTTOHOSTACTION=ACCEPT FELIX_LOGFILEPATH=none FELIX_LOGSEVERITYSYS=none FELIX_LOGSEVERITYSCREEN=warning
export FELIX_HEALTHENABLED=true CALICO_MANAGE_CNI=false
calico-node -startup >> ` + Log + ` 2>&1
supervise calico-node -node-services
supervise calico-node -felix`

// Calico is the version of a checkout. Its Go module has no releases that hack/tools could pin.
type Calico struct {
	// Plugin belongs in the lab's Config.
	Plugin cluster.Plugin

	tools    *toolchain.Toolchain
	checkout string
}

// NewCalico finds the programs in a checkout, at the paths where Calico's Makefiles put them.
func NewCalico(tools *toolchain.Toolchain, checkout string) (*Calico, error) {
	if checkout == "" {
		return nil, errors.New("set CALICO to a checkout of Calico; see docs/dev/lab.md")
	}
	programs := map[string]string{
		"calico-node": filepath.Join(checkout, "node/dist/bin/calico-node-amd64"),
		"calico":      filepath.Join(checkout, "cni-plugin/bin/amd64/calico"),
	}
	for _, file := range programs {
		if _, err := os.Stat(file); err != nil {
			return nil, fmt.Errorf("the checkout of Calico is not built (see docs/dev/lab.md): %w", err)
		}
	}
	return &Calico{tools: tools, checkout: checkout, Plugin: cluster.Plugin{Programs: programs, CNIConfig: cniConfig(calicoCNI)}}, nil
}

// Install starts Calico on all nodes. Configure waits until it is ready.
func (c *Calico) Install(ctx context.Context, lab *cluster.Lab) error {
	if err := kubectl(ctx, c.tools, lab, installCRDs(filepath.Join(c.checkout, "libcalico-go/config/crd"))...); err != nil {
		return err
	}
	return onNodes(ctx, lab, "export AUTODETECT_POLL_INTERVAL="+CalicoPollInterval.String()+startCalico)
}

// Encapsulation is how Calico connects the pods of different nodes.
type Encapsulation struct{ ipipMode, vxlanMode, device string }

// The encapsulations.
var (
	IPIP  = Encapsulation{"Always", "Never", "tunl0"}
	VXLAN = Encapsulation{"Never", "Always", "vxlan.calico"}
)

// Configure selects the encapsulation, and waits until each node has a route that uses it.
func (c *Calico) Configure(ctx context.Context, lab *cluster.Lab, e Encapsulation) error {
	patch := fmt.Sprintf(`{"spec":{"ipipMode":%q,"vxlanMode":%q}}`, e.ipipMode, e.vxlanMode)
	if err := kubectl(ctx, c.tools, lab, []string{"patch", "ippool", "default-ipv4-ippool", "--type=merge", "-p", patch}); err != nil {
		return err
	}
	return onNodes(ctx, lab, "until ip route | grep -q 'via .* dev "+e.device+"'; do sleep 3; done")
}
