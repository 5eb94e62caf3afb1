package lasthop

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The rules of a TunnelFilter that only a host outside the cluster needs. It has no LastHop, and
// possibly no connection tracking.

// senderRules accept the outer packets of Networks, and drop those of other senders that cannot be
// inspected.
func (r TunnelRules) senderRules() (rules []nft.Rule) {
	for _, network := range r.Networks {
		f := nft.FamilyOf(network.Addr())
		rules = append(rules, f.Rule("from "+network.String(), arrivedDirectly(),
			nft.InNetwork(f.Saddr(), network), nft.Accept()))
	}
	if r.MSS6 == 0 {
		return rules
	}
	// Without connection tracking, IPv6 is reassembled after the input hook, so the inner destination
	// may be split across fragments or follow further extension headers.
	for _, header := range []byte{unix.IPPROTO_IPV6, unix.IPPROTO_ROUTING, unix.IPPROTO_DSTOPTS} {
		rules = append(rules, nft.IPv6.Rule(fmt.Sprint("a fragment from another sender with next header ", header),
			nft.FragmentNextHeader.Is(header), nft.Drop()))
	}
	return rules
}

// addMSS adds the chain that lowers the TCP MSS in replies from VIPs. Directors never see them.
func (r TunnelRules) addMSS(t *nft.Table) {
	chain := mssChain.In(tunnelTable())
	for i, size := range []uint16{r.MSS4, r.MSS6} {
		if f := nft.Families[i]; size > 0 {
			chain.Add(
				f.Rule(fmt.Sprint("MSS ", size), nft.IsTCPWithSYN(), f.FromVIP(), nft.MSS.Set(size)))
		}
	}
	if len(chain.Rules) > 0 {
		t.Chains = append(t.Chains, chain)
	}
}
