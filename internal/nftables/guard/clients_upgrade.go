package guard

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func formerRefusedSet(f nft.Family) *nftables.Set {
	return &nftables.Set{Table: inetTable(), Name: "refused" + f.Version}
}

// migrateRefusedSets returns the entries in the interval sets that earlier versions used for
// refused clients, and queues the deletion of those sets. The rules that use them must be replaced
// earlier in the same transaction.
func migrateRefusedSets(conn *nftables.Conn) ([]netstate.GuardKey, error) {
	var entries []netstate.GuardKey
	for _, f := range nft.Families {
		old := formerRefusedSet(f)
		if !nft.HasSet(conn, old) {
			continue
		}
		elements, err := conn.GetSetElements(old)
		if err != nil {
			return nil, fmt.Errorf("listing the set %s: %w", old.Name, err)
		}
		for _, element := range elements {
			if k, ok := parseRefused(element); ok {
				entries = append(entries, k)
			}
		}
		conn.DelSet(old)
		// After a downgrade and a new upgrade, the map's elements are outdated.
		conn.FlushSet(entrySet{kind: restrictedKind, family: f}.describe())
	}
	return entries, nil
}

// parseRefused decodes an interval of address, protocol, port and client. It returns false for any
// other element.
func parseRefused(element nftables.SetElement) (netstate.GuardKey, bool) {
	const portAndProtocol = 8
	size := (len(element.Key) - portAndProtocol) / 2
	if len(element.KeyEnd) != len(element.Key) || size != 4 && size != 16 {
		return netstate.GuardKey{}, false
	}
	service := size + portAndProtocol
	k, ok := parseElement(element.Key[:service])
	first := nft.ParseAddress(element.Key[service:])
	last := nft.ParseAddress(element.KeyEnd[service:])
	k.Refused = netstate.NewClientRange(first, last)
	return k, ok
}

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
	current.Omit(inetTable(), formerMissingChain) // Versions without the sample create it.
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
