package route

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// watchedGroups are the rtnetlink groups whose events can change a route lookup.
var watchedGroups = [...]uint32{
	unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
	unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_NEXTHOP,
}

// eventBuffer is the socket buffer size in bytes. It holds the events of one batch of VIP changes.
const eventBuffer = 4 << 20

// WatchRoutes signals changes of routes, rules, addresses and interfaces that may affect Reach.
// Signals are coalesced and may be spurious. Changes of VIPs, on any interface, are ignored because
// no real server has the address of a VIP. The channel is closed when ctx ends or the subscription
// fails; earlier lookups may be outdated then.
func (r *Resolver) WatchRoutes(ctx context.Context) (<-chan struct{}, error) {
	conn, err := mdnetlink.Dial(unix.NETLINK_ROUTE, &mdnetlink.Config{NetNS: r.ns.FD()})
	if err != nil {
		return nil, fmt.Errorf("opening rtnetlink: %w", err)
	}
	_ = conn.SetReadBuffer(eventBuffer) // A smaller buffer only causes extra lookups.
	for _, group := range watchedGroups {
		if err := conn.JoinGroup(group); err != nil {
			return nil, fmt.Errorf("watching routes: %w", errors.Join(err, conn.Close()))
		}
	}
	vips := vipFilter{vips: map[netip.Addr]struct{}{}}
	// Read after joining the groups, so that a device created in between is not missed.
	if link, err := r.links.ByName(netstate.DummyLink); err == nil {
		vips.index = uint32(link.Attrs().Index)
		addresses, err := r.ns.Route.AddrList(link, netlink.FAMILY_ALL)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("listing the VIPs: %w", errors.Join(err, conn.Close()))
		}
		for _, address := range addresses {
			vips.vips[netdev.FromIP(address.IP)] = struct{}{}
		}
	}
	changed := wakeup.NewSignal()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(changed)
		defer func() {
			if stop() {
				_ = conn.Close()
			}
		}()
		for vips.awaitOther(conn) {
			changed.Notify()
		}
	}()
	return changed, nil
}

// vipFilter recognizes the rtnetlink events that concern only VIPs.
type vipFilter struct {
	// index identifies netstate.DummyLink, and is 0 while that does not exist.
	index uint32
	vips  map[netip.Addr]struct{}
}

// awaitOther blocks until something other than a VIP changes. It returns false if conn fails or is
// closed.
func (f *vipFilter) awaitOther(conn *mdnetlink.Conn) bool {
	for {
		messages, err := conn.Receive()
		switch {
		case netns.IsErrno(err, unix.ENOBUFS):
			return true // events were lost
		case err != nil:
			return false
		case !f.matchesAll(messages):
			return true
		}
	}
}

// matchesAll reports whether all messages concern VIPs or their device. It must process each one.
func (f *vipFilter) matchesAll(messages []mdnetlink.Message) bool {
	all := true
	for _, m := range messages {
		all = f.matches(m) && all
	}
	return all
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
		return f.isDevice(attribute(attributes, unix.RTA_OIF)) || f.isVIP(attribute(attributes, unix.RTA_DST))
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
	name := attribute(m.Data[unix.SizeofIfInfomsg:], unix.IFLA_IFNAME)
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
	raw := attribute(m.Data[unix.SizeofIfAddrmsg:], unix.IFA_ADDRESS)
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

// attribute returns the value of the first attribute of a type, or nil.
func attribute(data []byte, kind uint16) []byte {
	attributes, err := mdnetlink.UnmarshalAttributes(data)
	if err != nil {
		return nil
	}
	for _, a := range attributes {
		if a.Type == kind {
			return a.Data
		}
	}
	return nil
}
