//go:build rig

package robustness

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

// traits is the site of this run.
var traits robustness.Site

func selectSite(t *testing.T) {
	if *siteFlag != "" {
		var err error
		traits, err = robustness.ParseSite(*siteFlag)
		rigtest.Must(t, err)
	} else if *replay == "" && !*racks {
		traits = robustness.SiteOf(*seed)
	}
	traits.Select()
	t.Logf("the site is %s", traits)
}

// withTraits returns a node's host as the site has it.
func withTraits(host network.Host) network.Host {
	host.Uplink = network.Uplink(traits.Uplink())
	if traits.Has(robustness.NoGateway) && !*racks {
		host.Setup = nil
	}
	if !traits.Has(robustness.SourceRoutes) {
		return host
	}
	lan := netip.MustParsePrefix(host.Addresses[0]).Masked()
	host.Setup = append(host.Setup,
		"route add "+lan.String()+" dev eth0 table 100",
		"route add default via "+lan.Addr().Next().String()+" table 100",
		"rule add pref 100 from "+host.IP()+" table 100")
	return host
}

// hostFirewall opens what docs/guides/install.md lists, and the port of the nodes' own servers.
const hostFirewall = `table inet firewall {
	chain input {
		type filter hook input priority filter; policy drop
		iif lo accept
		ct state established,related accept
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, echo-request } accept
		ct state invalid drop
		icmp type echo-request accept
		meta l4proto { tcp, udp } th dport 7956 accept
		ip daddr 224.0.0.81 udp dport 8848 accept
		udp dport 3784 accept
		ip daddr { 192.168.11.200/29, 203.0.113.10 } accept
		ip6 daddr { fd00:11::200/125, 2001:db8:113::10 } accept
		ip daddr 192.168.11.31-192.168.11.32 th dport 80 accept
		ip6 daddr fd00:11::31-fd00:11::32 th dport 80 accept
	}
}`

// finishBoot sets up what a node loses with its power.
func finishBoot(t *testing.T, host string) {
	mountStateDir(t, host)
	if traits.Has(robustness.Firewall) {
		_, err := network.Run(t.Context(), host, hostFirewall, "nft", "-f", "-")
		rigtest.Must(t, err)
	}
}
