package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func (c *Client) link(ctx context.Context, name string) (Link, error) {
	if err := ctx.Err(); err != nil {
		return Link{}, err
	}
	l, err := c.linkByName(name)
	if err != nil {
		return Link{}, err
	}
	attrs := l.Attrs()
	state := Link{
		Name:    attrs.Name,
		Index:   attrs.Index,
		Kind:    l.Type(),
		Up:      attrs.RawFlags&unix.IFF_UP != 0,
		Running: attrs.RawFlags&unix.IFF_RUNNING != 0,
		MAC:     slices.Clone(attrs.HardwareAddr),
		MTU:     attrs.MTU,
	}
	if bond, ok := l.(*netlink.Bond); ok {
		// The library says -1 for none.
		state.BondMode, state.ActivePort = bond.Mode.String(), max(bond.ActiveSlave, 0)
	}
	if attrs.MasterIndex != 0 {
		// A master that is gone by now is none.
		if master, err := c.route.LinkByIndex(attrs.MasterIndex); err == nil {
			state.Master = master.Attrs().Name
		}
	}
	addresses, err := c.readNodeAddresses(ctx)
	if err != nil {
		return Link{}, err
	}
	state.Addresses = addresses.own[attrs.Index]
	slices.SortFunc(state.Addresses, comparePrefixes)
	return state, nil
}

// named returns the name and the index of an interface that may be called by an
// alternative name (`ip link` lists these as altname): netlink finds it by any, nftables
// and /proc/sys only by its own. Of one that does not exist the index is 0.
func (c *Client) named(name string) (Link, error) {
	l, err := c.linkByName(name)
	if errors.Is(err, ErrNoLink) {
		return Link{Name: name}, nil
	}
	if err != nil {
		return Link{}, err
	}
	return Link{Name: l.Attrs().Name, Index: l.Attrs().Index}, nil
}

func (c *Client) watchLink(ctx context.Context, name string) (<-chan Link, error) {
	// Subscribing comes before the first read, so that no change falls between.
	changed, stop, err := c.subscribe(name)
	if err != nil {
		return nil, err
	}
	states := make(chan Link, 1)
	go func() {
		defer close(states)
		reported := reporter{states: states}
		for err == nil && c.followLink(ctx, name, changed, &reported) {
			// The kernel dropped messages: subscribe anew, then read.
			stop()
			changed, stop, err = c.subscribe(name)
		}
		if err == nil {
			stop()
		}
	}()
	return states, nil
}

// followLink reports until ctx ends (false) or the subscription breaks (true).
func (c *Client) followLink(ctx context.Context, name string, changed <-chan struct{}, reported *reporter) bool {
	for {
		state, err := c.link(ctx, name)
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

// reporter sends states that differ from the last one.
type reporter struct {
	states chan Link
	last   *Link
}

func (r *reporter) report(state Link) {
	if r.last == nil || !reflect.DeepEqual(*r.last, state) {
		replace(r.states, state)
		r.last = &state
	}
}

// replace puts a state into a channel of one, in place of an older one.
func replace(states chan Link, state Link) {
	for {
		select {
		case states <- state:
			return
		default:
		}
		select {
		case <-states:
		default:
		}
	}
}

// subscribe reports that an interface may have changed. The channel is closed when
// the subscription broke; stop ends it.
func (c *Client) subscribe(name string) (changed <-chan struct{}, stop func(), err error) {
	done := make(chan struct{})
	links := make(chan netlink.LinkUpdate)
	addrs := make(chan netlink.AddrUpdate)
	ns := c.netns.handle
	if err := netlink.LinkSubscribeWithOptions(links, done, netlink.LinkSubscribeOptions{Namespace: &ns}); err != nil {
		close(done)
		return nil, nil, fmt.Errorf("watching interfaces: %w", err)
	}
	if err := netlink.AddrSubscribeWithOptions(addrs, done, netlink.AddrSubscribeOptions{Namespace: &ns}); err != nil {
		close(done)
		go drain(links)
		return nil, nil, fmt.Errorf("watching addresses: %w", err)
	}
	// Updates that this overtakes lead to the same in the end.
	link, err := c.linkByName(name)
	if err != nil && !errors.Is(err, ErrNoLink) {
		close(done)
		go drain(links)
		go drain(addrs)
		return nil, nil, err
	}
	watched := watchedLink{name: name, isVIP: c.knowsVIP}
	if link != nil {
		watched.follow(link.Attrs())
	}
	out := make(chan struct{}, 1)
	go func() {
		watched.sift(links, addrs, out)
		close(out)
		// Their senders wait for a receiver until they see that it is over.
		go drain(links)
		drain(addrs)
	}()
	return out, func() { close(done) }, nil
}

// knowsVIP says whether an address is on netstate.DummyLink, as far as this client has seen.
func (c *Client) knowsVIP(addr netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.index.keys[netstate.Key{Addr: addr}]
	return known != nil && slices.Contains(known.addresses, netstate.AddressKey{Link: netstate.DummyLink, Addr: addr})
}

func drain[T any](ch <-chan T) {
	for range ch {
	}
}
