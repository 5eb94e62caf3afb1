package model

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// reportOtherNetworks warns of each VRRP address whose network has none of the hosts that are known to share its link.
// keepalived announces it on the instance's interface, whereas directors look for an interface on its network.
func (b *builder) reportOtherNetworks(services []Service) {
	adjacent := map[netip.Addr][]netip.Addr{}
	for _, s := range services {
		for _, server := range s.Servers {
			if server.Method == v1alpha1.ForwardingMethodDR {
				adjacent[s.Addr] = append(adjacent[s.Addr], server.Addr)
			}
		}
	}
	for _, f := range b.floating {
		vip := f.Prefix.Addr()
		hosts := slices.Concat(adjacent[vip], f.Instance.Peers, []netip.Addr{f.Instance.Source})
		delete(adjacent, vip) // One warning is enough.
		anyKnown := slices.ContainsFunc(hosts, func(host netip.Addr) bool { return usable(host) && host.Is4() == vip.Is4() })
		if usable(vip) && anyKnown && !slices.ContainsFunc(hosts, f.network().Contains) {
			b.Warnf(f.Pos, "%s seems to be outside the hosts' network; if no director has an address on its network, set pool.interface to %.15s",
				vip, cmp.Or(f.Instance.Interface, "its interface"))
		}
	}
}
