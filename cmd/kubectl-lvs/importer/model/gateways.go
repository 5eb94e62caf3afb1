package model

import (
	"cmp"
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
				"and a takeover ends connections. To avoid that, %s and remove spec.nat", host, b.gatewayAdvice(host))
			return
		}
	}
	b.gateways = gateways
	for _, host := range hosts(spec) {
		if vip := b.vipBeside(host); vip.IsValid() {
			b.Warnf(at, "the VIP %s cannot also be a gateway; if servers route through it, change their routes to one of the pool's gateways", vip)
		}
	}
}

// gatewayAdvice says how a server gets a gateway. Directors reject a VirtualServer whose VIP is listed as one.
func (b *builder) gatewayAdvice(host netip.Addr) string {
	if vip := b.vipBeside(host); vip.IsValid() {
		return "add a free address to the pool's gateways (the VIP " + vip.String() + " cannot also be a gateway), " +
			"change the servers' routes to it,"
	}
	return "add their gateway to the pool's gateways, unless it is a host's or router's own address,"
}

// findVIPNetworks must run while the floating addresses still include the VIPs.
func (b *builder) findVIPNetworks() {
	stated := map[netip.Addr]netip.Prefix{}
	for _, f := range b.floating {
		stated[f.Prefix.Addr()] = f.Prefix
	}
	for _, vip := range slices.SortedFunc(maps.Keys(b.vips), netip.Addr.Compare) {
		prefix := cmp.Or(stated[vip], netip.PrefixFrom(vip, vip.BitLen()))
		b.vipNetworks = append(b.vipNetworks, Floating{Prefix: prefix}.network())
	}
}

// vipBeside returns a VIP on the network of a host, or the zero Addr.
func (b *builder) vipBeside(host netip.Addr) netip.Addr {
	for _, network := range b.vipNetworks {
		if network.Contains(host) {
			return network.Addr()
		}
	}
	return netip.Addr{}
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
