package syncwire

import (
	"context"
	"net/netip"
)

// Channel connects a director to the sync daemons of its pool, and to its own connection table. It is safe for
// concurrent use.
type Channel interface {
	// Listen passes the messages of other directors to handle, until ctx ends or a socket fails. It then closes the
	// Channel. handle must not block, and calls may overlap.
	Listen(ctx context.Context, handle func(from netip.Addr, m Message)) error
	// SendToPeers sends a message to all other directors, and not to this kernel.
	SendToPeers(Message) error
	// SendToKernel sends records to this kernel only. The caller keeps within RecordsPerSecond.
	SendToKernel([]Record) error
	// Drops counts the messages that this kernel has discarded for lack of buffer space.
	Drops() uint64
	// ReadTable is the function of that name for this kernel.
	ReadTable(ctx context.Context, visit func([]Record) error) error
}
