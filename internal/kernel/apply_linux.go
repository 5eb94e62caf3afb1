package kernel

import (
	"context"
	"errors"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Apply performs one operation. It is idempotent: adding an existing entry edits it, editing a
// missing entry adds it, and deleting a missing entry succeeds.
func (c *Client) Apply(ctx context.Context, op netstate.Op) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var err error
	switch change := op.(type) {
	case netstate.GuardChange:
		if err := c.Guard.apply(ctx, change); err != nil {
			return fmt.Errorf("%s: %w", op, err)
		}
		return nil
	case netstate.AddressChange:
		err = c.Links.ApplyAddress(ctx, change)
	default:
		err = c.table.Apply(ctx, op)
	}
	if err == nil {
		c.index.record(op)
	}
	return err
}

// ApplyAll performs operations in order, in batches, and returns the error of each. It continues
// after a failure. After netns.ErrLostReply or the end of ctx, all remaining operations get that error.
func (c *Client) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	errs := make([]error, len(ops))
	for start := 0; start < len(ops); {
		end := start + 1
		for end < len(ops) && batchKindOf(ops[start]) != unbatched && batchKindOf(ops[end]) == batchKindOf(ops[start]) {
			end++
		}
		if err := ctx.Err(); err != nil {
			return fill(errs, start, err)
		}
		copy(errs[start:], c.applyBatch(ctx, ops[start:end]))
		for ; start < end; start++ {
			// The kernel may or may not have applied this operation. The later ones could depend on it, so they are not
			// sent, and the caller must read the state again.
			if errors.Is(errs[start], netns.ErrLostReply) {
				return fill(errs, start, errs[start])
			}
		}
	}
	return errs
}

// fill sets errs[from:] to err and returns errs.
func fill(errs []error, from int, err error) []error {
	for i := from; i < len(errs); i++ {
		errs[i] = err
	}
	return errs
}

// batchKind groups the operations that can share a batch.
type batchKind uint8

const (
	unbatched batchKind = iota
	guardBatch
	addressBatch
	ipvsBatch
	ipvsDeletionBatch
)

func batchKindOf(op netstate.Op) batchKind {
	switch change := op.(type) {
	case netstate.GuardChange:
		return guardBatch
	case netstate.AddressChange:
		if change.Verb != netstate.Set {
			return addressBatch
		}
	case netstate.ServiceChange, netstate.DestinationChange:
		// Deletions need a sysctl that ends their connections, and that is enabled only while they run. They therefore
		// get batches of their own.
		if ipvs.IsDeletion(op) {
			return ipvsDeletionBatch
		}
		return ipvsBatch
	}
	return unbatched
}

// applyBatch performs operations of one batchKind.
func (c *Client) applyBatch(ctx context.Context, ops []netstate.Op) (errs []error) {
	switch kind := batchKindOf(ops[0]); {
	case len(ops) == 1:
		return []error{c.Apply(ctx, ops[0])}
	case kind == guardBatch:
		return c.Guard.applyAll(ctx, changesOf[netstate.GuardChange](ops))
	case kind == addressBatch:
		errs = c.Links.ApplyAddresses(ctx, changesOf[netstate.AddressChange](ops))
	default:
		errs = c.table.ApplyAll(ctx, ops)
	}
	for i, op := range ops {
		if errs[i] == nil {
			c.index.record(op)
		}
	}
	return errs
}

// changesOf converts operations that all have the type T.
func changesOf[T netstate.Op](ops []netstate.Op) []T {
	changes := make([]T, len(ops))
	for i, op := range ops {
		changes[i] = op.(T)
	}
	return changes
}
