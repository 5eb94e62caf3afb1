package guard

import "github.com/lvs-operator/lvs-operator/internal/nftables/nft"

// addCilium corrects the mark that Cilium's output rule gives to every packet. The packets that IPVS
// forwards traverse that hook, but are not the host's. With the mark, Cilium would record each
// external connection in its NAT map, and would not masquerade the connections of the node's pods.
func addCilium(t *nft.Table, s Settings) {
	if !s.Cilium {
		t.Omit(inetTable(), ciliumChain)
		return
	}
	unmark := nft.All(nft.CiliumOriginIs(nft.CiliumHost), nft.Not(nft.SourceIsLocal()), nft.ClearCiliumOrigin())
	chain := ciliumChain.In(inetTable())
	for _, f := range nft.Families {
		chain.Add(f.Rule("forwarded to a VIP, not sent by the host", f.ToVIP(), unmark))
		if s.Features.Has(Translated) {
			chain.Add(f.Rule("translated, not sent by the host", toServer(f), unmark))
		}
	}
	t.Chains = append(t.Chains, chain)
}
