package model

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// chooseReturnPath finds the gateways of a NAT service among the floating addresses that are not
// VIPs. If a server has none, it masquerades clients, which works with any route.
func (b *builder) chooseReturnPath(at source.Pos, spec *v1alpha1.VirtualServerSpec) {
	if spec.ForwardingMethod != v1alpha1.ForwardingMethodNAT {
		return
	}
	if len(spec.RealServers) == 1 {
		// Database pairs list the keepalived host itself, which the file does not reveal.
		advice := "change forwardingMethod to DR"
		if spec.RealServers[0].Port != 0 {
			advice = "choose other nodes as directors"
		}
		b.Warnf(at, "if the only real server is a director, %s; directors refuse NAT to each other", advice)
	}
	gateways := maps.Clone(b.gateways)
	for _, host := range hosts(spec) {
		found := false
		for _, f := range b.floating {
			if addr := f.Prefix.Addr(); f.network().Contains(host) && usable(addr) && addr != host && (gateways[addr] || len(gateways) < maxGateways) {
				gateways[addr], found = true, true
			}
		}
		if !found {
			spec.NAT = &v1alpha1.NAT{ClientAddress: v1alpha1.ClientAddressMasqueraded}
			b.Warnf(at, "no floating address can be the gateway of %s, so clients are masqueraded: servers see the director's address, "+
				"and a takeover ends connections. To avoid that, add their gateway to the pool's gateways and remove spec.nat", host)
			return
		}
	}
	b.gateways = gateways
}

// network assumes the usual prefix length if the address has none.
func (f Floating) network() netip.Prefix {
	switch addr := f.Prefix.Addr(); {
	case !f.Prefix.IsSingleIP():
		return f.Prefix
	case addr.Is4():
		return netip.PrefixFrom(addr, 24)
	default:
		return netip.PrefixFrom(addr, 64)
	}
}

// poolGateways returns and reports the chosen gateways.
func (b *builder) poolGateways() (gateways []v1alpha1.Gateway) {
	for _, f := range b.floating {
		if addr := f.Prefix.Addr(); b.gateways[addr] {
			b.Warnf(f.Pos, "%s becomes a gateway, because it has no virtual server and is on the network of NAT servers; it accepts no connections", addr)
		}
	}
	for _, addr := range slices.SortedFunc(maps.Keys(b.gateways), netip.Addr.Compare) {
		gateways = append(gateways, v1alpha1.Gateway{Address: apiAddress(addr)})
	}
	return gateways
}
