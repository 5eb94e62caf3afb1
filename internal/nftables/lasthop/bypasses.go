package lasthop

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// bypassChain precedes the masquerading of the guard, which could choose a source that the pod also answers on its second
// interface. It exists only while a service has netstate.Backends.Bypasses.
var bypassChain = nft.ChainSpec{Name: "second-interfaces", Hook: nftables.ChainHookPostrouting, Priority: 89, Type: nftables.ChainTypeNAT}

// bypassesOf returns the distinct bypasses of all services, sorted.
func bypassesOf(hop netstate.LastHop) (all []netstate.Bypass) {
	for _, backends := range hop.Services {
		all = append(all, backends.Bypasses...)
	}
	slices.SortFunc(all, netstate.Bypass.Compare)
	return slices.Compact(all)
}

// markBypasses returns the rules that mark connections in a service's chain. Another service may have the same pods, and
// must keep the addresses of its clients.
func markBypasses(f nft.Family, bypasses []netstate.Bypass) (rules []nft.Rule) {
	var networks []netip.Prefix
	for _, b := range bypasses {
		if !slices.Contains(networks, b.Clients) {
			networks = append(networks, b.Clients)
			rules = append(rules, f.Rule("clients of a second interface", isFrom(b.Clients), setConnectionMark(netstate.MasqueradeMark)))
		}
	}
	return rules
}

// bypassTranslation returns the chain that translates the source of the marked connections, once their pod is known.
func bypassTranslation(bypasses []netstate.Bypass) []nft.Chain {
	if len(bypasses) == 0 {
		return nil
	}
	chain := bypassChain.In(podsTable(), nft.NewRule("other traffic", nft.CTMark.And(netstate.MasqueradeMark).Is(0), nft.Accept()))
	for _, b := range bypasses {
		f, translate := nft.FamilyOf(b.Pod), nft.Masquerade()
		if b.Source.IsValid() {
			translate = nft.SNATAddress(b.Source)
		}
		chain.Add(f.Rule("replies would use a second interface", nft.SkipInCopies(), f.Daddr().Is(b.Pod), isFrom(b.Clients), translate))
	}
	return []nft.Chain{chain}
}

func isFrom(clients netip.Prefix) nft.Expr {
	if clients.Bits() == 0 {
		return nil
	}
	return nft.InNetwork(nft.FamilyOf(clients.Addr()).Saddr(), clients)
}
