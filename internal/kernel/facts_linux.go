package kernel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// kubeProxyLink is the device that kube-proxy creates in ipvs mode.
const kubeProxyLink = "kube-ipvs0"

// Facts describe a node's kernel and network.
type Facts struct {
	// Release is the output of uname -r.
	Release string
	// IPVS is true if the kernel has IPVS.
	IPVS bool
	// Schedulers reports which of the API's schedulers are usable. It omits those that could not
	// be probed, and those that nothing has used: see ipvs.Table.Features.
	Schedulers map[string]bool
	// Missing are the modules that the kernel lacks, sorted by name.
	Missing []kmod.Missing
	// ConnectionTableSize is the maximum number of buckets in the IPVS connection table, or 0.
	ConnectionTableSize int
	// Addresses are the node's addresses, without VIPs.
	Addresses []netip.Prefix
	// Foreign are the VIPs that another program has added to an announcement interface.
	Foreign []netip.Prefix
	// NextHops are those of the node's routes, and Gateways are their addresses.
	NextHops []routetable.NextHop
	Gateways []netip.Addr
	// DefaultRoutes are the default routes of the main table: IPv4 first, then by metric.
	DefaultRoutes []routetable.Reach
	// Links is netstate.Node.Links of the last Prepare, by this process or an earlier one.
	Links []string
	// KubeProxyIPVS is true if kube-proxy runs or ran in ipvs mode, in which it deletes all unknown
	// services except fwmark services.
	KubeProxyIPVS bool
	// KubeProxyRules is "iptables" or "nftables" if kube-proxy runs or ran in that mode.
	KubeProxyRules string
	// Cilium is true if the node runs that network plugin.
	Cilium bool
}

// AdoptsAddresses reports whether a program on the node would use any global address of the
// announcement interface: Talos for the kubelet and etcd, or Cilium for policies, host ports and
// masquerading. Cilium's mode is not considered, because kube-proxy's rules outlast its replacement.
func (f Facts) AdoptsAddresses() bool {
	return strings.HasSuffix(f.Release, "-talos") || f.Cilium
}

// Facts inspects the node.
func (c *Client) Facts(ctx context.Context) (Facts, error) {
	var uname unix.Utsname
	if err := unix.Uname(&uname); err != nil {
		return Facts{}, fmt.Errorf("reading the kernel release: %w", err)
	}
	features, err := c.table.Features(ctx)
	if err != nil {
		return Facts{}, err
	}
	facts := Facts{
		Release: unix.ByteSliceToString(uname.Release[:]),
		IPVS:    features.Available, Schedulers: features.Schedulers, ConnectionTableSize: features.ConnectionTableSize,
	}
	if err := c.networkFacts(ctx, &facts); err != nil {
		return Facts{}, err
	}
	file, err := c.sysctls.Record.Read()
	if err != nil {
		return Facts{}, err
	}
	facts.Links = file.Links
	_ = c.Guard.probeModules(ctx) // Prepare reports a failure if the guard is enabled.
	facts.Missing = append(features.Missing, c.Links.MissingModules()...)
	for _, module := range c.Guard.missingModules() {
		facts.Missing = append(facts.Missing, missingNFT(module))
	}
	slices.SortFunc(facts.Missing, func(a, b kmod.Missing) int { return cmp.Compare(a.Name, b.Name) })
	return facts, nil
}

func (c *Client) networkFacts(ctx context.Context, facts *Facts) error {
	_, err := c.Links.ByName(kubeProxyLink)
	facts.KubeProxyIPVS = err == nil
	if err != nil && !errors.Is(err, netdev.ErrNoLink) {
		return err
	}
	if !facts.KubeProxyIPVS {
		facts.KubeProxyRules = c.Guard.nft.KubeProxyRules()
	}
	cilium, err := c.Links.Resolve(nft.CiliumLink)
	if err != nil {
		return err
	}
	facts.Cilium = cilium.Exists()
	addresses, err := c.Links.NodeAddresses(ctx)
	if err != nil {
		return err
	}
	for _, own := range addresses.Own {
		facts.Addresses = append(facts.Addresses, own...)
	}
	slices.SortFunc(facts.Addresses, netdev.ComparePrefixes)
	uplinks, err := c.announcementInterfaces()
	if err != nil {
		return err
	}
	for _, name := range uplinks {
		link, err := c.Links.Resolve(name)
		if err != nil {
			return err
		}
		facts.Foreign = append(facts.Foreign, addresses.Foreign[link.Index]...)
	}
	facts.NextHops, facts.DefaultRoutes, err = c.Routes.NextHops(ctx)
	for _, hop := range facts.NextHops {
		facts.Gateways = append(facts.Gateways, hop.Addr)
	}
	facts.Gateways = slices.Compact(facts.Gateways)
	return err
}
