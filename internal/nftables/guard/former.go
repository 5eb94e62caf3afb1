package guard

import (
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Base chains of earlier versions. A rollback leaves unknown chains in place, so the base chains of
// this version must be harmless beside the rules of those versions.
var (
	formerSyncChain = nft.ChainSpec{Name: "sync"}
	formerTurnChain = nft.ChainSpec{Name: "turn"}
	// Both names are keywords of nft. The first chain has priority 90, so it overrides markChain.
	formerMarkChain    = nft.ChainSpec{Name: "mark"}
	formerMissingChain = nft.ChainSpec{Name: "missing"}
)

// removeFormer removes each object of an earlier version once its successor's settings are known.
func removeFormer(t *nft.Table, s Settings) {
	t.Omit(inetTable(), formerMissingChain)
	t.Obsolete = append(t.Obsolete, &nftables.Set{Table: inetTable(), Name: "links"})
	if s.Sync != nil {
		t.Omit(inetTable(), formerSyncChain)
	}
	if s.Directors != nil || !s.Features.Has(Marked) {
		t.Omit(inetTable(), formerMarkChain)
	}
	if s.Relay != nil {
		for _, table := range tables() {
			t.Obsolete = append(t.Obsolete, &nftables.Set{Table: table, Name: "uplinks"})
		}
	}
}
