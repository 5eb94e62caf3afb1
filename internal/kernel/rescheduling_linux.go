package kernel

import "context"

// SetRescheduling determines whether a SYN leaves a destination at weight 0 although its connection entry leads there.
func (c *Client) SetRescheduling(ctx context.Context, enabled bool) error {
	return c.table.SetRescheduling(ctx, enabled)
}
