package lasthop

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A node's port may be a NodePort or a host port, which are DNAT rules for the node's address. A connection can have
// only one DNAT. So the first packet only gets the node's address and port written into its headers, and the other
// programs' rules see it as they see a health check. If none of them translates it, the chains below do. Conntrack
// has recorded the VIP as the original destination, so replies come from the VIP either way.
var (
	toNodeChain    = nft.ChainSpec{Name: "to-node", Hook: nftables.ChainHookPrerouting, Priority: 100, Type: nftables.ChainTypeNAT}
	toNodeOutChain = nft.ChainSpec{Name: "to-node-out", Hook: nftables.ChainHookOutput, Priority: 100, Type: nftables.ChainTypeNAT}
)

// offerToNode returns the last rules of a service whose backend is the node.
func offerToNode(node netstate.Backend) (rules []nft.Rule) {
	if node.Port != 0 {
		rules = nft.SetDPort(node.Port)
	}
	return append(rules, nft.FamilyOf(node.Addr).Rule("the node's address",
		nft.SkipInCopies(), setConnectionMark(netstate.MasqueradeMark), nft.SetDaddr(node.Addr), nft.Accept()))
}

// offerIPv6ToNode replaces the plain DNAT of such services, in a transaction of its own: see nft.SetDaddr.
func (h *LastHop) offerIPv6ToNode(want netstate.LastHop) error {
	var t nft.Table
	for service, backends := range want.Services {
		if backends.Node && service.Key.Addr.Is6() {
			rules := append(admissionRules(backends), offerToNode(backends.Pods[0])...)
			t.Chains = append(t.Chains, nft.Chain{Chain: serviceChain(service), Rules: rules})
		}
	}
	if len(t.Chains) == 0 {
		return nil
	}
	return h.namespace().Ensure(t)
}

// nodeDelivery returns the chains that follow all other DNAT rules. Any other connection with netstate.MasqueradeMark has
// been translated by then.
func nodeDelivery(needed bool) []nft.Chain {
	if !needed {
		return nil
	}
	var rules []nft.Rule
	for _, f := range nft.Families {
		rules = append(rules, f.Rule("a program of the node", nft.SkipInCopies(), nft.CTMark.HasAny(netstate.MasqueradeMark), f.DNATToHeaders()))
	}
	return []nft.Chain{toNodeChain.In(podsTable(), rules...), toNodeOutChain.In(podsTable(), rules...)}
}

func hasNodeBackend(hop netstate.LastHop) bool {
	for _, backends := range hop.Services {
		if backends.Node {
			return true
		}
	}
	return false
}
