package kernel

import (
	"context"
	"errors"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// apply performs one operation.
func (c *Client) apply(ctx context.Context, op netstate.Op) error {
	if removes(op) {
		end, err := c.expireConnections(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", op, err)
		}
		defer end()
	}
	return c.carryOut(ctx, op)
}

func (c *Client) carryOut(ctx context.Context, op netstate.Op) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var err error
	switch change := op.(type) {
	case netstate.GuardChange:
		err = c.applyGuard(ctx, change)
	case netstate.AddressChange:
		err = c.applyAddress(ctx, change)
	case netstate.ServiceChange:
		err = c.applyService(ctx, change)
	case netstate.DestinationChange:
		err = c.applyDestination(ctx, change)
	default:
		err = fmt.Errorf("%w: operation %T", ErrUnsupported, op)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	c.noteApplied(op)
	return nil
}

// ApplyAll performs operations in their order, many in one exchange with the kernel, and
// returns the error of each; nil is done. One that fails keeps no other from being tried,
// but for ErrLostReply and the end of ctx: what is left then has the same error.
func (c *Client) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	errs := make([]error, len(ops))
	for start := 0; start < len(ops); {
		end := start + 1
		for end < len(ops) && kindOf(ops[end]) == kindOf(ops[start]) {
			end++
		}
		if err := ctx.Err(); err != nil {
			return fill(errs, start, err)
		}
		c.applyRun(ctx, ops[start:end], errs[start:end])
		for ; start < end; start++ {
			if errors.Is(errs[start], ErrLostReply) {
				return fill(errs, start, errs[start])
			}
		}
	}
	return errs
}

// fill gives the same error to all that come after the first ones.
func fill(errs []error, from int, err error) []error {
	for i := from; i < len(errs); i++ {
		errs[i] = err
	}
	return errs
}

// opKind says which operations can share an exchange.
type opKind uint8

const (
	alone opKind = iota
	ofGuard
	ofVIPs
	ofIPVS
	ofIPVSRemoval
)

func kindOf(op netstate.Op) opKind {
	if removes(op) {
		return ofIPVSRemoval
	}
	if isVIPChange(op) {
		return ofVIPs
	}
	switch op.(type) {
	case netstate.GuardChange:
		return ofGuard
	case netstate.ServiceChange, netstate.DestinationChange:
		return ofIPVS
	default:
		return alone
	}
}

// applyRun performs operations of one kind.
func (c *Client) applyRun(ctx context.Context, ops []netstate.Op, errs []error) {
	switch kind := kindOf(ops[0]); {
	case kind == alone || len(ops) == 1:
	case kind == ofGuard:
		changes := make([]netstate.GuardChange, 0, len(ops))
		for _, op := range ops {
			if change, is := op.(netstate.GuardChange); is {
				changes = append(changes, change)
			}
		}
		if c.applyGuard(ctx, changes...) == nil {
			c.noteApplied(ops...)
		} else {
			c.applyGuardByService(ctx, changes, errs)
		}
		return
	case kind == ofVIPs:
		c.applyVIPs(ctx, ops, errs)
		return
	default:
		c.applyIPVS(ctx, ops, errs)
		return
	}
	for i, op := range ops {
		if errs[i] = c.apply(ctx, op); errors.Is(errs[i], ErrLostReply) {
			fill(errs, i, errs[i])
			return
		}
	}
}

// applyIPVS sends what takes one command each together. What takes more, or is not as
// its operation expects (it is there already, or is gone), is done by itself.
func (c *Client) applyIPVS(ctx context.Context, ops []netstate.Op, errs []error) {
	if removes(ops[0]) {
		end, err := c.expireConnections(ctx)
		if err != nil {
			fill(errs, 0, err)
			return
		}
		defer end()
	}
	for start := 0; start < len(ops); {
		var commands []ipvsCommand
		for _, op := range ops[start:] {
			command, simple := c.commandFor(op)
			if !simple {
				break
			}
			commands = append(commands, command)
		}
		var answers []error
		var err error
		if len(commands) > 0 {
			answers, err = c.send(ctx, commands)
		}
		if err != nil {
			fill(errs, start, fmt.Errorf("changing services: %w", err))
			return
		}
		for i, answer := range answers {
			if answer == nil {
				c.noteApplied(ops[start+i])
				continue
			}
			errs[start+i] = c.carryOut(ctx, ops[start+i])
		}
		if start += len(commands); start < len(ops) {
			errs[start] = c.carryOut(ctx, ops[start])
			start++
		}
	}
}

// removes says whether an operation takes a service or a destination away.
func removes(op netstate.Op) bool {
	switch change := op.(type) {
	case netstate.ServiceChange:
		return change.Verb == netstate.Del
	case netstate.DestinationChange:
		return change.Verb == netstate.Del
	default:
		return false
	}
}

// noteApplied takes note of operations that the kernel has carried out.
func (c *Client) noteApplied(ops ...netstate.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, op := range ops {
		c.index.perform(op)
		c.lastWeights.note(op)
		if change, is := op.(netstate.ServiceChange); is {
			c.services = unknownCount
			if change.Verb == netstate.Del {
				c.marks.forget(change.Entry)
			}
		}
	}
}
