// Command flannel runs Flannel's vxlan and host-gw backends on a lab node. It replaces flanneld,
// which needs modules that are not available everywhere. It is a separate Go module, to keep
// Flannel's dependencies out of the operator's.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/flannel-io/flannel/pkg/backend"
	_ "github.com/flannel-io/flannel/pkg/backend/hostgw" // host-gw
	_ "github.com/flannel-io/flannel/pkg/backend/vxlan"  // vxlan
	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/ipmatch"
	"github.com/flannel-io/flannel/pkg/subnet/kube"
	"github.com/flannel-io/flannel/pkg/trafficmngr/iptables"
)

// resync is the interval in seconds at which Flannel checks its rules. flanneld runs iptables for
// each rule every 5 s, which would saturate an emulated node.
const resync = 3600

func main() {
	kubeconfig := flag.String("kubeconfig", "", "path of the kubeconfig; NODE_NAME names the node")
	config := flag.String("net-conf", "", "path of the network configuration, in kube-flannel's format")
	link := flag.String("iface", "", "interface for traffic between nodes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *kubeconfig, *config, *link)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "flannel:", err)
		os.Exit(1)
	}
}

// run does the work of flanneld until ctx is canceled.
func run(ctx context.Context, kubeconfig, netConf, link string) error {
	subnets, err := kube.NewSubnetManager(ctx, "", kubeconfig, "flannel.alpha.coreos.com", netConf, false)
	if err != nil {
		return err
	}
	config, err := subnets.GetNetworkConfig(ctx)
	if err != nil {
		return fmt.Errorf("reading the network: %w", err)
	}
	stack, err := ipmatch.GetIPFamily(config.EnableIPv4, config.EnableIPv6)
	if err != nil {
		return fmt.Errorf("choosing the address family: %w", err)
	}
	outside, err := ipmatch.LookupExtIface(link, "", "", stack, ipmatch.PublicIPOpts{})
	if err != nil {
		return fmt.Errorf("finding %s: %w", link, err)
	}
	kind, err := backend.NewManager(ctx, subnets, outside).GetBackend(config.BackendType)
	if err != nil {
		return fmt.Errorf("finding the backend: %w", err)
	}
	var working sync.WaitGroup
	network, err := kind.RegisterNetwork(ctx, &working, config)
	if err != nil {
		return fmt.Errorf("joining the network: %w", err)
	}
	rules := &iptables.IPTablesManager{}
	if err := rules.Init(ctx); err != nil {
		return fmt.Errorf("preparing iptables: %w", err)
	}
	if err := rules.SetupAndEnsureMasqRules(ctx, config.Network, ip.IP4Net{}, ip.IP4Net{}, config.IPv6Network, ip.IP6Net{}, ip.IP6Net{},
		network.Lease(), resync, false); err != nil {
		return fmt.Errorf("writing the masquerade rules: %w", err)
	}
	rules.SetupAndEnsureForwardRules(ctx, config.Network, config.IPv6Network, resync)
	fmt.Println("flannel is ready")
	working.Go(func() { network.Run(ctx) })
	err = subnets.CompleteLease(ctx, network.Lease(), &working)
	working.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return errors.Join(errors.New("the lease ended"), err)
}
