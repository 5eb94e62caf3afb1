// Package netdev reads, watches and changes the interfaces of a network namespace, their addresses
// and their neighbor tables. Start with Links.
package netdev

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ErrNoLink means that a network interface does not exist.
var ErrNoLink = errors.New("no such network interface")

// Links manages the interfaces of one network namespace. It is safe for concurrent use.
type Links struct {
	ns      *netns.Namespace
	isVIP   func(netip.Addr) bool
	modules kmod.Tracker
	// batchMu is held for a large batch of address changes, and read-locked for an address dump.
	// Otherwise each change would restart the dump and then wait behind it for the kernel's lock.
	batchMu sync.RWMutex
	// convertMu is held while VIPs are replaced, and read-locked for other address changes. It precedes batchMu.
	convertMu sync.RWMutex
	// uplinks is the argument of the last ConvertVIPs, and converted is set if that call succeeded.
	uplinks   atomic.Pointer[map[string]bool]
	converted atomic.Bool
	foreign   foreignVIPs
}

// New returns the interfaces of ns. WatchLink ignores the addresses for which isVIP, which may be
// nil, returns true.
func New(ns *netns.Namespace, isVIP func(netip.Addr) bool) *Links {
	return &Links{ns: ns, isVIP: isVIP}
}

// Link is a snapshot of a network interface. The zero Link means that it does not exist.
type Link struct {
	Name  string
	Index int
	// Kind is the rtnetlink kind, such as "device", "veth", "bond", "vlan" or "bridge".
	Kind string
	// Up is the administrative state, and Running the operational state (carrier).
	Up, Running bool
	MAC         net.HardwareAddr
	MTU         int
	// Addresses are sorted. They exclude VIPs, of which a lone director may have thousands here.
	Addresses []netip.Prefix
	// Ranks has the ranks of Addresses.
	Ranks netstate.AddressRanks
	// Foreign are the VIPs that another program has added to the link.
	Foreign []netip.Prefix
	// Master is the name of the bridge, bond or VRF that the link belongs to.
	Master string
	// Parent is the name of the interface that carries a VLAN.
	Parent string
	// Bridge is true for a bridge or a VLAN on one.
	Bridge bool
	// BondMode is set only for a bond or a VLAN on one, for example to "active-backup".
	BondMode string
	// ActivePort is the index of a bond's active port, or 0 if its mode has none.
	ActivePort int
	// Macvlans are the node's own interfaces on this parent.
	Macvlans []Macvlan
}

// Exists reports whether the interface exists.
func (l Link) Exists() bool { return l.Index != 0 }

// Link reads the state of an interface. It returns ErrNoLink if there is none.
func (l *Links) Link(ctx context.Context, name string) (Link, error) {
	if err := ctx.Err(); err != nil {
		return Link{}, err
	}
	link, err := l.ByName(name)
	if err != nil {
		return Link{}, err
	}
	attrs := link.Attrs()
	state := Link{
		Name:    attrs.Name,
		Index:   attrs.Index,
		Kind:    link.Type(),
		Up:      isUp(link),
		Running: attrs.RawFlags&unix.IFF_RUNNING != 0,
		MAC:     slices.Clone(attrs.HardwareAddr),
		MTU:     attrs.MTU,
	}
	carrier := l.belowVLANs(link)
	if carrier != link {
		state.Parent = carrier.Attrs().Name
	}
	state.Bridge = carrier.Type() == "bridge"
	if bond, ok := carrier.(*netlink.Bond); ok {
		// The library returns -1 for none.
		state.BondMode, state.ActivePort = bond.Mode.String(), max(bond.ActiveSlave, 0)
	}
	if attrs.MasterIndex != 0 {
		// The master may have been deleted in the meantime.
		if master, err := l.ns.Route.LinkByIndex(attrs.MasterIndex); err == nil {
			state.Master = master.Attrs().Name
		}
	}
	if state.Macvlans, err = l.macvlansOn(ctx, attrs.Index); err != nil {
		return Link{}, err
	}
	addresses, err := l.NodeAddresses(ctx)
	if err != nil {
		return Link{}, err
	}
	state.Addresses, state.Ranks = addresses.Own[attrs.Index], addresses.Ranks[attrs.Index]
	state.Foreign = addresses.Foreign[attrs.Index]
	slices.SortFunc(state.Addresses, ComparePrefixes)
	return state, nil
}

// belowVLANs returns the device that carries a VLAN, or link itself if that is not a VLAN or its
// parent is in another namespace.
func (l *Links) belowVLANs(link netlink.Link) netlink.Link {
	for link.Type() == "vlan" && link.Attrs().NetNsID < 0 {
		parent, err := l.ns.Route.LinkByIndex(link.Attrs().ParentIndex)
		if err != nil {
			break // The parent is being deleted, and the VLAN with it.
		}
		link = parent
	}
	return link
}

// Resolve returns the primary name and the index of an interface, or index 0 if it does not exist.
// Netlink accepts alternative names (altname in `ip link`), but nftables and /proc/sys do not.
func (l *Links) Resolve(name string) (Link, error) {
	link, err := l.ByName(name)
	if errors.Is(err, ErrNoLink) {
		return Link{Name: name}, nil
	}
	if err != nil {
		return Link{}, err
	}
	return Link{Name: link.Attrs().Name, Index: link.Attrs().Index}, nil
}

// Add creates a device unless it exists. It returns module if the kernel lacks the device's kind.
func (l *Links) Add(link netlink.Link, module kmod.Missing) error {
	err := l.ns.Route.LinkAdd(link)
	absent := errors.Is(err, unix.EOPNOTSUPP)
	l.modules.Set(module, absent)
	switch {
	case absent:
		return module
	case errors.Is(err, unix.EEXIST):
		return nil
	default:
		return err
	}
}

// MissingModules returns the modules that Add found missing.
func (l *Links) MissingModules() []kmod.Missing { return l.modules.List() }

// Delete deletes a device if it exists.
func (l *Links) Delete(name string) error {
	link, err := l.ByName(name)
	if errors.Is(err, ErrNoLink) {
		return nil
	}
	if err != nil {
		return err
	}
	return l.ns.Route.LinkDel(link)
}

// ByName returns a link, or an error that wraps ErrNoLink.
func (l *Links) ByName(name string) (netlink.Link, error) {
	link, err := l.ns.Route.LinkByName(name)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil, fmt.Errorf("%w: %s", ErrNoLink, name)
	}
	if err != nil {
		return nil, fmt.Errorf("finding interface %s: %w", name, err)
	}
	return link, nil
}

// Finder has the signature of Links.ByName.
type Finder func(name string) (netlink.Link, error)

// CachingFinder returns a Finder that queries each name once. Use it from one goroutine and only
// briefly, because links can be recreated.
func (l *Links) CachingFinder() Finder {
	cache := map[string]func() (netlink.Link, error){}
	return func(name string) (netlink.Link, error) {
		if cache[name] == nil {
			cache[name] = sync.OnceValues(func() (netlink.Link, error) { return l.ByName(name) })
		}
		return cache[name]()
	}
}
