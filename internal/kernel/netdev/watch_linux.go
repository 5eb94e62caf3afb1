package netdev

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// WatchLink sends the state of an interface immediately and after each change. A newer state
// replaces an unreceived one. The channel is closed when ctx ends or the subscription fails.
func (l *Links) WatchLink(ctx context.Context, name string) (<-chan Link, error) {
	// Subscribe before the first read, so that no change is missed.
	changed, stop, err := l.subscribe(name)
	if err != nil {
		return nil, err
	}
	states := make(chan Link, 1)
	go func() {
		defer close(states)
		reported := reporter{states: states}
		for err == nil && l.followLink(ctx, name, changed, &reported) {
			// The kernel dropped messages: resubscribe, then read again.
			stop()
			changed, stop, err = l.subscribe(name)
		}
		if err == nil {
			stop()
		}
	}()
	return states, nil
}

// followLink reports states until ctx ends (false) or the subscription breaks (true).
func (l *Links) followLink(ctx context.Context, name string, changed <-chan struct{}, reported *reporter) bool {
	for {
		state, err := l.Link(ctx, name)
		if ctx.Err() != nil {
			return false
		}
		if err == nil || errors.Is(err, ErrNoLink) {
			reported.report(state)
		}
		select {
		case <-ctx.Done():
			return false
		case _, ok := <-changed:
			if !ok {
				return true
			}
		}
	}
}

// reporter sends each state that differs from the previous one. It is the channel's only sender.
type reporter struct {
	states chan Link
	last   *Link
}

func (r *reporter) report(state Link) {
	if r.last == nil || !reflect.DeepEqual(*r.last, state) {
		select {
		case <-r.states: // replace the unreceived state
		default:
		}
		r.states <- state
		r.last = &state
	}
}

// subscribe signals possible changes of an interface. The channel is closed when the subscription
// breaks or stop is called.
func (l *Links) subscribe(name string) (changed <-chan struct{}, stop func(), err error) {
	done := make(chan struct{})
	links := make(chan netlink.LinkUpdate)
	addrs := make(chan netlink.AddrUpdate)
	ns := l.ns.Handle()
	if err := netlink.LinkSubscribeWithOptions(links, done, netlink.LinkSubscribeOptions{Namespace: &ns}); err != nil {
		close(done)
		return nil, nil, fmt.Errorf("watching interfaces: %w", err)
	}
	if err := netlink.AddrSubscribeWithOptions(addrs, done, netlink.AddrSubscribeOptions{Namespace: &ns}); err != nil {
		close(done)
		go drain(links)
		return nil, nil, fmt.Errorf("watching addresses: %w", err)
	}
	// Updates that race with this lookup converge on the same state.
	link, err := l.ByName(name)
	if err != nil && !errors.Is(err, ErrNoLink) {
		close(done)
		go drain(links)
		go drain(addrs)
		return nil, nil, err
	}
	watched := watchedLink{name: name, isVIP: l.isVIP}
	if link != nil {
		watched.follow(link.Attrs())
	}
	out := wakeup.NewSignal()
	go func() {
		watched.filter(links, addrs, out)
		close(out)
		// The library's goroutines block on these channels until they notice the end.
		go drain(links)
		drain(addrs)
	}()
	return out, func() { close(done) }, nil
}

func drain[T any](ch <-chan T) {
	for range ch {
	}
}

// addressDebounce is how long address changes are coalesced. Reading a link's state dumps the
// addresses of all links, and there may be thousands.
const addressDebounce = 100 * time.Millisecond

// watchedLink selects the updates that can affect one interface. Most updates on a node concern
// dummy-lvs or pods.
type watchedLink struct {
	name string
	// index identifies the interface and master its bridge, bond or VRF; 0 means none.
	index, master int
	// stacked means that the interface has a parent, so there may be a bond below it.
	stacked bool
	// isVIP, if not nil, selects addresses to ignore.
	isVIP func(netip.Addr) bool
}

// filter notifies out of possible changes until links or addrs is closed.
func (w *watchedLink) filter(links <-chan netlink.LinkUpdate, addrs <-chan netlink.AddrUpdate, out wakeup.Signal) {
	var debounce <-chan time.Time
	for {
		select {
		case update, open := <-links:
			if !open {
				return
			}
			if !w.concerns(update) {
				continue
			}
		case update, open := <-addrs:
			if !open {
				return
			}
			if debounce == nil && w.isOwnAddress(update) {
				debounce = time.After(addressDebounce)
			}
			continue
		case <-debounce:
		}
		debounce = nil
		out.Notify()
	}
}

// isOwnAddress reports whether an update concerns an address of the interface other than our copy of a VIP.
func (w *watchedLink) isOwnAddress(update netlink.AddrUpdate) bool {
	prefix := prefixOf(netlink.Addr{IPNet: &update.LinkAddress})
	return update.LinkIndex == w.index && (!isCopy(prefix, update.Flags) || w.isVIP == nil || !w.isVIP(prefix.Addr()))
}

// concerns reports whether an update concerns the interface, its master or its bond. A deleted or renamed
// interface stays watched until another takes its name. An early address of the new interface is
// not missed, because the receiver rereads all addresses.
func (w *watchedLink) concerns(update netlink.LinkUpdate) bool {
	attrs := update.Attrs()
	named := attrs.Name == w.name || slices.Contains(attrs.AltNames, w.name)
	if named && update.Header.Type == unix.RTM_NEWLINK {
		w.follow(attrs)
	}
	return attrs.Index == w.index || attrs.Index == w.master || w.stacked && update.Type() == "bond"
}

func (w *watchedLink) follow(attrs *netlink.LinkAttrs) {
	w.index = attrs.Index
	w.master = attrs.MasterIndex
	w.stacked = attrs.ParentIndex != 0
}
