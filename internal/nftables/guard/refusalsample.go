package guard

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// refusalSample returns a chain that no packet reaches. It records how this version refuses clients, so
// that Ensure need not read the chain of every service.
func refusalSample() nft.Chain {
	chain := nft.ChainSpec{Name: "sample-refusal"}.In(inetTable())
	for _, client := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		chain.Add(nft.FamilyOf(client).DropClients([]netstate.ClientRange{netstate.NewClientRange(client, client)})...)
	}
	return chain
}

// rewriteRefusals queues new rules for the chains of source ranges, if another version wrote them.
func rewriteRefusals(conn *nftables.Conn) error {
	current := nft.Table{Chains: []nft.Chain{refusalSample()}}
	if current.HasRules(conn) {
		return nil
	}
	chains, err := conn.ListChainsOfTableFamily(nftables.TableFamilyINet)
	if err != nil {
		return fmt.Errorf("listing the chains: %w", err)
	}
	var t nft.Table
	for _, chain := range chains {
		if chain.Table.Name != TableName || !strings.HasPrefix(chain.Name, refusalPrefix) {
			continue
		}
		rules, err := conn.GetRules(inetTable(), chain)
		if err != nil {
			return fmt.Errorf("reading the chain %s: %w", chain.Name, err)
		}
		if clients := nft.DroppedClients(rules); len(clients) > 0 {
			first, _, _ := clients[0].Bounds()
			t.AddChain(inetTable(), nft.ChainSpec{Name: chain.Name}, nft.FamilyOf(first).DropClients(clients)...)
		}
	}
	return t.Queue(conn)
}
