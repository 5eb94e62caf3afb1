// Package untracked tells the flow cache which TCP packets conntrack does not follow. Only their flows may be
// cached: conntrack must see every segment of a connection, and an eBPF program cannot read a packet's state.
package untracked

import (
	"context"
	"fmt"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// TableName is the name of the table, which exists only on a director with the flow cache.
const TableName = "lvs-operator-cache"

// No later rule must see the tag.
var postrouting = nft.ChainSpec{Name: "postrouting", Hook: nftables.ChainHookPostrouting, Priority: 1 << 20}

// Tagger is the table of one network namespace.
type Tagger nft.Namespace

const deviceSet = "cached-links"

func table() *nftables.Table {
	return &nftables.Table{Name: TableName, Family: nftables.TableFamilyINet}
}

// Set tags the packets that leave through these interfaces. Each needs a filter that clears the tag.
// Without any, Set deletes the table.
func (t Tagger) Set(devices []string) error {
	if len(devices) == 0 {
		return t.Remove(context.Background())
	}
	desired := nft.NewTable(table())
	desired.Sets = []nft.Set{nft.InterfaceSet(table(), deviceSet, devices...)}
	desired.AddChain(table(), postrouting, nft.NewRule("may be cached",
		nft.IsUntracked(), nft.IsTCP(), nft.HasRoomForTag(), nft.OIFName.In(deviceSet), nft.SetTag(nft.TagUntracked)))
	if err := nft.Namespace(t).Ensure(desired); err != nil {
		return fmt.Errorf("writing the nftables table %s: %w", TableName, nft.WrapUnsupported(err))
	}
	return nil
}

// Remove deletes the table, if there is one.
func (t Tagger) Remove(context.Context) error {
	return nft.Namespace(t).DeleteTableOf(&nftables.Set{Table: table(), Name: deviceSet})
}
