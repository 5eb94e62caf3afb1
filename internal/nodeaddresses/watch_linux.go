package nodeaddresses

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// batchDelay coalesces changes, because a starting pod causes several.
	batchDelay = 200 * time.Millisecond
	// listCostFactor extends that delay to a multiple of the last list's duration. A director may
	// have thousands of VIPs, and a list blocks all address changes in the kernel.
	listCostFactor = 10
	retryInterval  = 10 * time.Second
)

// Watcher tracks the node's own addresses. It is safe for concurrent use. Call Run only once.
type Watcher struct {
	// Kernel defaults to netlink in this process's network namespace.
	Kernel Kernel
	// Changed is called after the result of Addresses has changed. It must not block.
	Changed func()
	Log     *slog.Logger

	mu  sync.Mutex
	own []netip.Prefix
}

// Kernel lists and watches addresses.
type Kernel interface {
	// List returns all addresses of all interfaces.
	List() ([]Address, error)
	// Watch signals changes. It closes the channel when ctx ends or the watch fails.
	Watch(ctx context.Context) (<-chan struct{}, error)
}

// Addresses returns the node's own addresses, in the order of Own. It is empty before the first list.
func (w *Watcher) Addresses() []netip.Prefix {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.own)
}

// Run reads the addresses now and after each change, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if w.Kernel == nil {
		w.Kernel = rtnetlink{}
	}
	for ctx.Err() == nil {
		if err := w.listAndWatch(ctx); err != nil && ctx.Err() == nil {
			w.Log.Error("Failed to read the node's addresses; retrying", "error", err)
			wakeup.Sleep(ctx, retryInterval)
		}
	}
}

// listAndWatch returns when the watch ends.
func (w *Watcher) listAndWatch(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The watch starts first, so that no change after the list is missed.
	changes, err := w.Kernel.Watch(ctx)
	if err != nil {
		return fmt.Errorf("watching addresses: %w", err)
	}
	var pacer wakeup.Pacer
	for {
		started := time.Now()
		all, err := w.Kernel.List()
		if err != nil {
			return fmt.Errorf("listing addresses: %w", err)
		}
		pause := pacer.Pause(listCostFactor, time.Since(started))
		w.set(Own(all))
		if _, open := <-changes; !open {
			return errors.New("the address watch ended")
		}
		wakeup.Sleep(ctx, max(batchDelay, pause))
	}
}

func (w *Watcher) set(own []netip.Prefix) {
	w.mu.Lock()
	same := slices.Equal(w.own, own)
	w.own = own
	w.mu.Unlock()
	if !same {
		w.Changed()
	}
}

// rtnetlink implements Kernel.
type rtnetlink struct{}

// List implements Kernel.
func (rtnetlink) List() ([]Address, error) {
	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("listing interfaces: %w", err)
	}
	names := make(map[int]string, len(links))
	for _, link := range links {
		names[link.Attrs().Index] = link.Attrs().Name
	}
	listed, err := retryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, err
	}
	var all []Address
	for _, a := range listed {
		addr, ok := netip.AddrFromSlice(a.IP)
		name := names[a.LinkIndex]
		// An interface that is newer than the list of links causes an event, and another list.
		if !ok || name == "" {
			continue
		}
		ones, _ := a.Mask.Size()
		all = append(all, Address{Interface: name, Prefix: netip.PrefixFrom(addr.Unmap(), ones), Rank: netdev.RankOf(a.Flags)})
	}
	return all, nil
}

// retryDump repeats a dump that a concurrent change interrupted.
func retryDump[T any](dump func() (T, error)) (T, error) {
	for {
		list, err := dump()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return list, err
		}
	}
}

// Watch implements Kernel.
func (rtnetlink) Watch(ctx context.Context) (<-chan struct{}, error) {
	subscription, err := drift.Subscribe(0, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR)
	if err != nil {
		return nil, err
	}
	// Every new pod interface has a link-local address.
	return subscription.Signal(ctx, func(m mdnetlink.Message) bool {
		return len(m.Data) >= unix.SizeofIfAddrmsg && nl.DeserializeIfAddrmsg(m.Data).Scope != unix.RT_SCOPE_LINK
	}), nil
}
