package kernel

import (
	"context"
	"errors"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// RepairSettings restores the sysctls and IPVS timeouts of the last Prepare, and passes each changed
// sysctl to repaired. Its cost does not depend on the number of VIPs.
func (c *Client) RepairSettings(ctx context.Context, repaired func(what string)) error {
	c.prepareMu.Lock()
	defer c.prepareMu.Unlock()
	if c.prepared == nil {
		return nil
	}
	return errors.Join(c.Delivery.RepairSettings(ctx, repaired), c.applySettings(ctx, *c.prepared, repaired))
}

// AnsweredARP reports whether arp_ignore was restored since the last call. Until then, the kernel
// answered for all VIPs.
func (c *Client) AnsweredARP() bool { return c.answeredARP.Swap(false) }

// RepairGuardAndDevice is the part of the last Prepare that VIPs cannot be restored without.
func (c *Client) RepairGuardAndDevice(ctx context.Context) error {
	c.prepareMu.Lock()
	defer c.prepareMu.Unlock()
	if c.prepared == nil {
		return nil
	}
	if err := c.Guard.reconcile(ctx); err != nil {
		return err
	}
	return c.Links.EnsureDummy(c.prepared.DummyUp)
}

func (c *Client) applySettings(ctx context.Context, node netstate.Node, repaired func(string)) error {
	_, noProxy := c.Links.ByName(kubeProxyLink)
	resume := c.table.BlockDeletions()
	defer resume()
	s := c.sysctls
	s.OnSet = repaired
	links := slices.Compact(slices.Sorted(slices.Values(slices.Concat(node.Links, node.Secondary))))
	err := c.ns.Run(ctx, func() error {
		for _, link := range slices.Concat(*c.uplinks.Load(), c.silenced, c.macvlans) {
			c.noteAnswers(ctx, link)
		}
		for _, link := range *c.uplinks.Load() {
			if _, err := s.PrepareProxyNDP(link); err != nil {
				return err
			}
		}
		return errors.Join(
			s.PrepareDirector(node.Interface, noProxy == nil || c.table.Reschedules()),
			s.PreparePersistence(node.KeepTemplates),
			s.InheritIPv6(*c.uplinks.Load(), netstate.DummyLink),
			s.PrepareSecondary(slices.Concat(node.Secondary, c.silenced)),
			s.PrepareMacvlans(c.macvlans),
			s.PrepareLinks(node.Interface, links),
			s.PrepareSloppy(node.Sloppy))
	})
	if err != nil {
		return err
	}
	return c.table.SetTimeouts(ctx, node.Timeouts)
}

// restoreIPv6Routes repairs VIPs that have kept their address but lost their route, on nodes where that can happen.
func (c *Client) restoreIPv6Routes(ctx context.Context) error {
	var keeps bool
	err := c.ns.Run(ctx, func() error {
		keeps = c.sysctls.KeepsIPv6Addresses(netstate.DummyLink)
		return nil
	})
	if err != nil || !keeps {
		return err
	}
	return c.Links.RestoreIPv6Routes(ctx)
}
