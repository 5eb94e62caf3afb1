// Package drift reports changes of a network namespace as they happen, so that directors, agents and
// hosts can restore what another program has removed. Start with Watch.
package drift

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// PollInterval is for state that changes without a notification. It leaves a second for the repair.
const PollInterval = 4 * time.Second

const (
	// debounce collects the notifications of one command.
	debounce = 10 * time.Millisecond
	// minInterval limits the cost of a conflict with another program.
	minInterval = 100 * time.Millisecond
	// retryInterval is the pause before a failed subscription is renewed.
	retryInterval = 5 * time.Second
	// bufferBytes holds the notifications of a large batch of our own changes.
	bufferBytes = 4 << 20
)

// Kind is the kind of object that has changed.
type Kind int

// The kinds. Lost means that notifications were missed, so anything may have changed.
const (
	Lost Kind = iota
	Table
	Link
	Address
	Route
	Rule
	Neighbor
	Setting
)

// Change is a notification from the kernel. Changes of a Table come only from other programs; the
// other kinds include those of this process.
type Change struct {
	Kind Kind
	// Removed means that the object was deleted, or that a Link was set down.
	Removed bool
	// Name is that of a Table or Link.
	Name string
	// Prefix is the Address, the Neighbor or the destination of a Route. It is zero for a default route.
	Prefix netip.Prefix
	// RoutingTable is that of a Route or Rule.
	RoutingTable uint32
}

// String names the object.
func (c Change) String() string {
	switch c.Kind {
	case Table:
		return "the nftables table " + c.Name
	case Link:
		return "the device " + c.Name
	case Address:
		return "the address " + c.Prefix.Addr().String()
	case Neighbor:
		return "the neighbor entry of " + c.Prefix.Addr().String()
	case Rule:
		return fmt.Sprintf("the rule for routing table %d", c.RoutingTable)
	case Route:
		if c.Prefix.IsValid() {
			return "the route to " + c.Prefix.String()
		}
		return fmt.Sprintf("the default route of routing table %d", c.RoutingTable)
	default:
		return "the network settings"
	}
}

// Watch sends batches of the changes that pass a filter, until ctx ends and the channel is closed. netNS
// is the file descriptor of a network namespace, or 0. The filter must not block. A failed
// subscription is retried, so callers still need periodic audits.
func Watch(ctx context.Context, netNS int, filter func(Change) bool) <-chan []Change {
	pending := wakeup.NewSet[Change]()
	report := func(c Change) {
		if c.Kind == Lost || filter(c) {
			pending.Add(c)
		}
	}
	var readers sync.WaitGroup
	for _, s := range []source{routeSource(), tableSource()} {
		conn := s.subscribe(netNS)
		readers.Go(func() { s.follow(ctx, netNS, conn, report) })
	}
	batches := make(chan []Change)
	go func() {
		defer close(batches)
		defer readers.Wait()
		for receive(ctx, pending.Signal) && receive(ctx, time.After(debounce)) {
			select {
			case <-ctx.Done():
			case batches <- slices.SortedFunc(maps.Keys(pending.Take()), func(a, b Change) int { return cmp.Compare(a.Kind, b.Kind) }):
				receive(ctx, time.After(minInterval))
			}
		}
	}()
	return batches
}

// receive returns false if ctx ends first.
func receive[T any](ctx context.Context, from <-chan T) bool {
	select {
	case <-ctx.Done():
		return false
	case <-from:
		return true
	}
}

type decoder func(mdnetlink.Message) []Change

// source is the notifications of one netlink protocol.
type source struct {
	protocol int
	groups   []uint32
	// ignored is a message type that the kernel should not deliver, or 0.
	ignored uint16
	// newDecoder is called again after a loss, because a decoder may have state.
	newDecoder func() decoder
}

// subscribe returns nil on failure.
func (s source) subscribe(netNS int) *mdnetlink.Conn {
	conn, err := mdnetlink.Dial(s.protocol, &mdnetlink.Config{NetNS: netNS})
	if err != nil {
		return nil
	}
	// The buffer and the filter only save work. A filter loads the message type as big-endian.
	_ = conn.SetReadBuffer(bufferBytes)
	program, _ := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 4, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, s.ignored))), SkipTrue: 1},
		bpf.RetConstant{Val: bufferBytes},
		bpf.RetConstant{},
	})
	_ = conn.SetBPF(program)
	for _, group := range s.groups {
		if conn.JoinGroup(group) != nil {
			_ = conn.Close()
			return nil
		}
	}
	return conn
}

// follow replaces the socket after a loss, because its queue ends in the middle of a transaction.
func (s source) follow(ctx context.Context, netNS int, conn *mdnetlink.Conn, report func(Change)) {
	for {
		pause := retryInterval
		if conn != nil && errors.Is(s.read(ctx, conn, report), unix.ENOBUFS) {
			pause = minInterval
		}
		if !receive(ctx, time.After(pause)) {
			return
		}
		conn = s.subscribe(netNS)
		if conn != nil {
			report(Change{Kind: Lost})
		}
	}
}

func (s source) read(ctx context.Context, conn *mdnetlink.Conn, report func(Change)) error {
	closeConn := sync.OnceFunc(func() { _ = conn.Close() })
	defer closeConn()
	defer context.AfterFunc(ctx, closeConn)()
	decode := s.newDecoder()
	for {
		messages, err := conn.Receive()
		if err != nil {
			return err
		}
		for _, m := range messages {
			for _, change := range decode(m) {
				report(change)
			}
		}
	}
}
