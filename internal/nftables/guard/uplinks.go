package guard

import (
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const uplinkSet = "uplink-names"

// uplinks are the announcement interfaces, primary first. Packets on any other interface are from
// the node's own pods.
type uplinks []string

func (s Settings) uplinks() uplinks { return append(uplinks{s.Uplink}, s.Secondary...) }

// match matches packets that arrived on an uplink. A single one needs no set lookup.
func (u uplinks) match() nft.Expr {
	if len(u) == 1 {
		return nft.IIFName.Is(u[0])
	}
	return nft.IIFName.In(uplinkSet)
}

// addSets adds the set that match needs to each table.
func (u uplinks) addSets(t *nft.Table) {
	if len(u) == 1 {
		return
	}
	for _, table := range tables() {
		t.Sets = append(t.Sets, nft.InterfaceSet(table, uplinkSet, u...))
	}
}
