package guard

import (
	"fmt"
	"net/netip"
	"slices"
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
		clients := slices.Repeat([]netstate.ClientRange{netstate.NewClientRange(client, client)}, nft.MaxComparedRanges+1)
		chain.Add(slices.CompactFunc(nft.FamilyOf(client).DropClients(clients), func(a, b nft.Rule) bool { return a.Hash() == b.Hash() })...)
	}
	return chain
}

// maxRewrittenChains keeps a transaction far below nft.MaxBatchBytes, even if each chain has as many ranges as the API allows.
const maxRewrittenChains = 32

// rewriteRefusals replaces the rules in the chains of source ranges, if another version wrote them. A chain refuses
// the same clients before and after, so this may take several transactions, and may be interrupted.
func rewriteRefusals(conn *nftables.Conn) error {
	current := nft.Table{Chains: []nft.Chain{refusalSample()}}
	if current.HasRules(conn) {
		return nil
	}
	chains, err := conn.ListChainsOfTableFamily(nftables.TableFamilyINet)
	if err != nil {
		return fmt.Errorf("listing the chains: %w", err)
	}
	var outdated []nft.Chain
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
			want := nft.ChainSpec{Name: chain.Name}.In(inetTable(), nft.FamilyOf(first).DropClients(clients)...)
			if !want.Matches(rules) {
				outdated = append(outdated, want)
			}
		}
	}
	for batch := range slices.Chunk(outdated, maxRewrittenChains) {
		if err := (nft.Table{Chains: batch}).Queue(conn); err != nil {
			return err
		}
		if err := conn.Flush(); err != nil {
			return fmt.Errorf("rewriting the source ranges: %w", err)
		}
	}
	return nil
}
