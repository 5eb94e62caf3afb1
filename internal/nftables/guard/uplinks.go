package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// uplinks are the announcement interfaces, primary first. Packets on any other interface are from
// the node's own pods.
type uplinks []string

func (s Settings) uplinks() uplinks { return append(uplinks{s.Uplink}, s.Secondary...) }

// String describes the interfaces for a rule comment.
func (u uplinks) String() string { return digest(u) }

// match matches packets that arrived on an uplink. A single one needs no set lookup.
func (u uplinks) match() nft.Expr {
	if len(u) == 1 {
		return nft.IIFName.Is(u[0])
	}
	return nft.IIFName.In("uplinks")
}

// addSets adds the set that match needs to each table.
func (u uplinks) addSets(t *nft.Table) {
	if len(u) == 1 {
		return
	}
	for _, table := range tables() {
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
