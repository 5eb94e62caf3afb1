package netdev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ForeverLifetime is INFINITY_LIFE_TIME in net/addrconf.h.
const ForeverLifetime = math.MaxUint32

// ErrIPv6Disabled means that the node cannot have an IPv6 address or route.
var ErrIPv6Disabled = errors.New("IPv6 is disabled by the sysctl disable_ipv6 or the boot parameter ipv6.disable")

// LacksIPv6 reports whether an error is the kernel's answer to a change of an IPv6 address or route while
// IPv6 is disabled: EACCES for a device, and the others for the whole kernel.
func LacksIPv6(err error) bool {
	return netns.IsErrno(err, unix.EACCES, unix.EOPNOTSUPP, unix.EAFNOSUPPORT)
}

// ApplyAddress adds, edits or deletes a VIP and its local route. It is idempotent.
func (l *Links) ApplyAddress(ctx context.Context, op netstate.AddressChange) error {
	l.convertMu.RLock()
	defer l.convertMu.RUnlock()
	return l.applyAddressLocked(ctx, op)
}

func (l *Links) applyAddressLocked(ctx context.Context, op netstate.AddressChange) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.applyAddress(ctx, op); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

func (l *Links) applyAddress(ctx context.Context, op netstate.AddressChange) error {
	link, err := l.ByName(op.Entry.Link)
	if err != nil {
		if op.Verb == netstate.Del && errors.Is(err, ErrNoLink) {
			return nil
		}
		return err
	}
	if op.Verb == netstate.Del {
		return l.deleteAddress(link, op.Entry.Addr)
	}
	if l.foreign.find(link.Attrs().Index, op.Entry.Addr).IsValid() {
		return nil // The kernel answers already, and the local route is not ours to replace.
	}
	if l.usesProxy(op.Entry) {
		return l.ns.Route.NeighSet(proxyEntry(link, op.Entry.Addr))
	}
	err = l.ns.Route.AddrAdd(link, vipAddress(op.Entry))
	if op.Entry.Addr.Is6() && LacksIPv6(err) {
		return ErrIPv6Disabled
	}
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	if op.Entry.Addr.Is6() {
		return nil
	}
	return l.ensureLocalRoute(ctx, link, op.Entry.Addr, op.Value.Source)
}

// vipAddress returns a VIP in netlink form. On the announcement interface it creates no prefix
// route. An IPv6 VIP skips duplicate address detection, because standby directors have it too, and
// is deprecated so that it is never chosen as a source address.
func vipAddress(k netstate.AddressKey) *netlink.Addr {
	a := &netlink.Addr{IPNet: HostNet(k.Addr)}
	if k.Link != netstate.DummyLink {
		a.Flags |= unix.IFA_F_NOPREFIXROUTE
	}
	if k.Addr.Is6() {
		a.Flags |= unix.IFA_F_NODAD
		a.PreferedLft, a.ValidLft = 0, ForeverLifetime
	} else if k.Link == netstate.DummyLink {
		a.Scope = hiddenScope
	}
	return a
}

// HostNet returns the /32 or /128 network of addr.
func HostNet(addr netip.Addr) *net.IPNet {
	return &net.IPNet{IP: net.IP(addr.AsSlice()), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())}
}

// deleteAddress deletes an address and its local route. Linux 6.1 deletes a route with a custom
// source together with the address. Linux 6.18 keeps it, and the VIP would stay local.
func (l *Links) deleteAddress(link netlink.Link, addr netip.Addr) error {
	foreign := l.foreign.find(link.Attrs().Index, addr)
	if !foreign.IsSingleIP() {
		err := ignoring(unix.EADDRNOTAVAIL, l.ns.Route.AddrDel(link, &netlink.Addr{IPNet: HostNet(addr)}))
		if addr.Is6() && LacksIPv6(err) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	if addr.Is6() {
		return l.deleteProxy(link, addr)
	}
	if foreign.IsValid() {
		return nil // Its owner needs the local route.
	}
	return l.deleteLocalRoutes(link, addr)
}

// Reader reads VIPs. It caches links and dumps, so use it from one goroutine and only for one series of reads.
type Reader struct {
	links *Links
	find  Finder
	// dummyRoutes is nil until a read needs the LocalRoutes of netstate.DummyLink.
	dummyRoutes map[netip.Addr]netlink.Route
}

// NewReader returns a Reader that has cached nothing yet.
func (l *Links) NewReader() *Reader { return &Reader{links: l, find: l.CachingFinder()} }

// ReadAddress reads a VIP and reports whether it exists. An IPv4 address without its local route
// counts as missing, so that the caller repairs it by adding it again.
func (r *Reader) ReadAddress(ctx context.Context, k netstate.AddressKey) (netstate.Address, bool, error) {
	link, err := r.find(k.Link)
	if errors.Is(err, ErrNoLink) {
		return netstate.Address{}, false, nil
	}
	if err != nil {
		return netstate.Address{}, false, err
	}
	if k.Addr.Is6() {
		found, err := r.links.hasIPv6(link, k.Addr)
		if err == nil && !found && mayBeProxy(k) {
			found, err = r.links.hasProxy(link, k.Addr)
		}
		return netstate.Address{}, found, err
	}
	route, found, err := r.localRoute(ctx, link, k.Addr)
	if err != nil || !found {
		return netstate.Address{}, false, err
	}
	return netstate.Address{Source: sourceOf(route, k.Addr)}, true, nil
}

// hasIPv6 queries a single address. The kernel supports RTM_GETADDR without a dump only for IPv6.
func (l *Links) hasIPv6(link netlink.Link, addr netip.Addr) (bool, error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETADDR, 0)
	msg := nl.NewIfAddrmsg(unix.AF_INET6)
	msg.Index = uint32(link.Attrs().Index)
	req.AddData(msg)
	req.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, addr.AsSlice()))
	_, err := l.ns.Execute(req, unix.NETLINK_ROUTE, unix.RTM_NEWADDR, l.ns.Timeout)
	if errors.Is(err, unix.EADDRNOTAVAIL) || LacksIPv6(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("reading address %s: %w", addr, err)
	}
	return true, nil
}

// ListAddresses returns the addresses of a link, or of all links if link is nil.
func (l *Links) ListAddresses(ctx context.Context, link netlink.Link) ([]netlink.Addr, error) {
	return netns.Dump(ctx, "listing addresses", func() ([]netlink.Addr, error) {
		l.batchMu.RLock()
		defer l.batchMu.RUnlock()
		return l.ns.Dumps.AddrList(link, netlink.FAMILY_ALL)
	})
}

func prefixOf(a netlink.Addr) netip.Prefix {
	ones, _ := a.Mask.Size()
	return netip.PrefixFrom(FromIP(a.IP).Unmap(), ones)
}

// ComparePrefixes orders prefixes by address and then by length.
func ComparePrefixes(a, b netip.Prefix) int {
	return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
}
