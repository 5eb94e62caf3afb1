// Package drift reports changes of a network namespace as they happen, so that directors, agents and
// hosts can restore what another program has removed. Start with Watch. Other watchers of the kernel use a Subscription.
package drift

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	mdnetlink "github.com/mdlayher/netlink"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// PollInterval is for state that changes without a notification. It leaves a second for the repair.
const PollInterval = 4 * time.Second

const (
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
	// Network means that an interface has received an IPv4 address with a network, which a VIP never has.
	Network
)

// Change is a notification from the kernel. Changes of a Table come only from other programs; the
// other kinds include those of this process.
type Change struct {
	Kind Kind
	// Removed means that the object was deleted, or that a Link was set down.
	Removed bool
	// Uplink means that a Link may lead to a physical network, unlike those of pods.
	Uplink bool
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
		subscription := &Subscription{protocol: s.protocol, groups: s.groups, netNS: netNS}
		_ = subscription.open() // Follow retries.
		decode := s.newDecoder()
		handle := func(m mdnetlink.Message) {
			for _, change := range decode(m) {
				report(change)
			}
		}
		lost := func() {
			decode = s.newDecoder()
			report(Change{Kind: Lost})
		}
		readers.Go(func() { subscription.Follow(ctx, handle, lost) })
	}
	batches := make(chan []Change)
	go func() {
		defer close(batches)
		defer readers.Wait()
		for pending.Signal.Await(ctx) && wakeup.Sleep(ctx, wakeup.Debounce) {
			select {
			case <-ctx.Done():
			case batches <- slices.SortedFunc(maps.Keys(pending.Take()), func(a, b Change) int { return cmp.Compare(a.Kind, b.Kind) }):
				// Another program may undo each repair at once, which causes the next batch. Without a pause, the two
				// would keep each other busy.
				wakeup.Sleep(ctx, minInterval)
			}
		}
	}()
	return batches
}
