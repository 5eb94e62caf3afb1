package guard

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// uplinks are the announcement interfaces, primary first. Packets on any other interface are from
// the node's own pods.
type uplinks []string

func (s Settings) uplinks() uplinks { return append(uplinks{s.Uplink}, s.Secondary...) }

// String describes the interfaces for a rule comment.
func (u uplinks) String() string { return digest(u) }

// match matches packets that arrived on an uplink. A single one needs no set lookup.
func (u uplinks) match() []expr.Any {
	if len(u) == 1 {
		return nft.InterfaceIs(u[0])
	}
	return nft.InterfaceIn("uplinks")
}

// addSets adds the set that match needs to each table.
func (u uplinks) addSets(t *nft.Table) {
	if len(u) == 1 {
		return
	}
	for _, table := range []*nftables.Table{inetTable(), familyTable(nft.IPv4), familyTable(nft.IPv6)} {
		t.Sets = append(t.Sets, interfaceSet(table, "uplinks", u))
	}
}

func interfaceSet(table *nftables.Table, name string, links []string) nft.Set {
	s := nft.Set{Set: &nftables.Set{Table: table, Name: name, KeyType: nftables.TypeIFName}, Exclusive: true}
	for _, link := range links {
		s.Elements = append(s.Elements, nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	return s
}
