package kernel

import (
	"context"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// SetEgress replaces the source ports of all nodes and VIPs. While the guard is disabled or unprepared, it only stores them.
func (c *Client) SetEgress(ctx context.Context, returns []netstate.EgressReturn) error {
	if before := c.Guard.update(func(config *guardConfig) { config.egress = &returns }); !before.enabled() {
		return nil
	}
	if err := c.Guard.reconcile(ctx); err != nil {
		return fmt.Errorf("programming the guard for egress: %w", err)
	}
	return nil
}

// Egress returns the source ports in the guard, which may be those of an earlier process.
func (c *Client) Egress(ctx context.Context) ([]netstate.EgressReturn, error) {
	if c.Guard.missingModules().HasAny(nft.ModuleNFTables) {
		return nil, ctx.Err()
	}
	return c.Guard.nft.Egress()
}
