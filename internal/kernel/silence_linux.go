package kernel

import (
	"context"
	"slices"
)

// SilenceOtherLinks is the part of the last Prepare that depends on the node's other interfaces. The kernel
// answers ARP for a VIP on every interface, so those that may be on a network of the VIPs get the ARP
// settings too. The setting "all" would also affect pods, and the addresses on lo in other networks.
func (c *Client) SilenceOtherLinks(ctx context.Context) error {
	c.prepareMu.Lock()
	defer c.prepareMu.Unlock()
	if c.prepared == nil {
		return nil
	}
	return c.silenceOtherLinks(ctx)
}

func (c *Client) silenceOtherLinks(ctx context.Context) error {
	all, err := c.Links.Interfaces(ctx)
	if err != nil {
		return err
	}
	names := make(map[int]string, len(all))
	for _, link := range all {
		names[link.Index] = link.Name
	}
	uplinks := *c.uplinks.Load()
	beside, complete := all.Beside(uplinks)
	// An announcement interface may lose its address with its carrier. The second one must then stay silent.
	keep := func(name string) bool { return !complete || slices.Contains(uplinks, name) }
	return c.ns.Run(ctx, func() (err error) {
		for _, index := range beside {
			c.noteAnswers(ctx, names[index])
		}
		c.silenced, err = c.sysctls.Silence(names, beside, keep)
		return err
	})
}

// noteAnswers sets the result of AnsweredARP if the kernel answers for the VIPs on a link. Call it inside ns.Run.
func (c *Client) noteAnswers(ctx context.Context, link string) {
	if c.sysctls.AnswersAnyARP(link) && c.Links.HasIPv4VIPs(ctx) {
		c.answeredARP.Store(true)
	}
}
