package guard

import (
	"context"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Watch sends a value when somebody deletes the table, as `nft flush ruleset` does.
// Several deletions may make one value. The channel is closed when ctx ends or when the
// kernel stops reporting.
//
// It listens to the kernel's own reports: the library's monitor decodes every rule and
// element of everybody, and passes no deletion alone.
func (g Guard) Watch(ctx context.Context) (<-chan struct{}, error) {
	return nft.WatchTable(ctx, g.NetNS, tableName)
}
