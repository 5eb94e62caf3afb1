package routetable

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// watchedGroups are the rtnetlink groups whose events can change a route lookup.
var watchedGroups = [...]uint32{
	unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
	unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_NEXTHOP,
}

// WatchRoutes signals changes of routes, rules, addresses and interfaces that may affect Reach.
// Signals are coalesced and may be spurious. Changes of VIPs, on any interface, are ignored because
// no real server has the address of a VIP. The channel is closed when ctx ends.
func (r *Resolver) WatchRoutes(ctx context.Context) (<-chan struct{}, error) {
	subscription, err := drift.Subscribe(r.ns.FD(), watchedGroups[:]...)
	if err != nil {
		return nil, fmt.Errorf("watching routes: %w", err)
	}
	// After each signal, the director looks up the routes to its real servers again. Adding a thousand VIPs must not
	// cause that a thousand times, so their events are filtered out.
	vips := vipFilter{vips: map[netip.Addr]struct{}{}}
	if link, err := r.links.ByName(netstate.DummyLink); err == nil {
		vips.index = uint32(link.Attrs().Index)
		addresses, _ := r.ns.Route.AddrList(link, netlink.FAMILY_ALL) // An unknown VIP only causes spurious signals.
		for _, address := range addresses {
			vips.vips[netdev.FromIP(address.IP)] = struct{}{}
		}
	}
	return subscription.Signal(ctx, func(m mdnetlink.Message) bool { return !vips.matches(m) }), nil
}

// vipFilter recognizes the rtnetlink events that concern only VIPs.
type vipFilter struct {
	// index identifies netstate.DummyLink, and is 0 while that does not exist.
	index uint32
	vips  map[netip.Addr]struct{}
}

func (f *vipFilter) matches(m mdnetlink.Message) bool {
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		return f.follow(m)
	case unix.RTM_NEWADDR, unix.RTM_DELADDR:
		return len(m.Data) >= unix.SizeofIfAddrmsg && f.matchesAddress(m)
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		// An IPv6 address also adds a route to the main table.
		if len(m.Data) < unix.SizeofRtMsg {
			return false
		}
		attributes := m.Data[unix.SizeofRtMsg:]
		return f.isDevice(nft.Attribute(attributes, unix.RTA_OIF)) || f.isVIP(nft.Attribute(attributes, unix.RTA_DST))
	default:
		return false
	}
}

// follow tracks the index of the device, which changes when the device is recreated.
func (f *vipFilter) follow(m mdnetlink.Message) bool {
	// The index is at offset 4 of struct ifinfomsg (linux/rtnetlink.h).
	if len(m.Data) < unix.SizeofIfInfomsg {
		return false
	}
	name := nft.Attribute(m.Data[unix.SizeofIfInfomsg:], unix.IFLA_IFNAME)
	if string(name) != netstate.DummyLink+"\x00" {
		return false
	}
	f.index = binary.NativeEndian.Uint32(m.Data[4:8])
	if m.Header.Type == unix.RTM_DELLINK {
		f.index = 0
	}
	return true
}

// matchesAddress also tracks the set of VIPs.
func (f *vipFilter) matchesAddress(m mdnetlink.Message) bool {
	raw := nft.Attribute(m.Data[unix.SizeofIfAddrmsg:], unix.IFA_ADDRESS)
	addr, valid := netip.AddrFromSlice(raw)
	// The index is the last field of struct ifaddrmsg (linux/if_addr.h).
	if !f.isDevice(m.Data[4:8]) {
		return f.isVIP(raw)
	}
	if valid && m.Header.Type == unix.RTM_NEWADDR {
		f.vips[addr] = struct{}{}
	} else {
		delete(f.vips, addr)
	}
	return true
}

func (f *vipFilter) isVIP(addr []byte) bool {
	_, ok := f.vips[netdev.FromIP(addr)]
	return ok
}

func (f *vipFilter) isDevice(index []byte) bool {
	return f.index != 0 && len(index) == 4 && binary.NativeEndian.Uint32(index) == f.index
}
