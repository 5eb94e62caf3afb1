package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// routing are the groups of rtnetlink that tell of what a look-up depends on.
var routing = [...]uint32{
	unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
	unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_NEXTHOP,
}

// newsBuffer is room, in bytes, for what rtnetlink tells of the VIPs of one pass.
const newsBuffer = 4 << 20

// WatchRoutes sends a value after anything changed that the Reach of a real server
// depends on: routes, rules, addresses or interfaces. VIPs are not told of, neither those on
// netstate.DummyLink nor, of a director that is alone, those on the announcement interface: no
// real server has the address of a VIP. Many changes may make
// one value, and a change need not make a difference. The channel is closed when ctx
// ends or when the kernel stops reporting: what was looked up is not to be relied on
// then.
func (c *Client) WatchRoutes(ctx context.Context) (<-chan struct{}, error) {
	conn, err := mdnetlink.Dial(unix.NETLINK_ROUTE, &mdnetlink.Config{NetNS: c.netns.fd()})
	if err != nil {
		return nil, fmt.Errorf("opening rtnetlink: %w", err)
	}
	_ = conn.SetReadBuffer(newsBuffer) // With less room, routes are looked up again more often.
	for _, group := range routing {
		if err := conn.JoinGroup(group); err != nil {
			return nil, fmt.Errorf("watching routes: %w", join(err, conn.Close()))
		}
	}
	vips := vipLink{vips: map[netip.Addr]struct{}{}}
	// Asked after the groups are joined: a device made meanwhile is told of.
	if link, err := c.linkByName(netstate.DummyLink); err == nil {
		vips.index = uint32(link.Attrs().Index)
		addresses, err := c.route.AddrList(link, netlink.FAMILY_ALL)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("listing the VIPs: %w", join(err, conn.Close()))
		}
		for _, address := range addresses {
			vips.vips[fromIP(address.IP)] = struct{}{}
		}
	}
	changed := make(chan struct{}, 1)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(changed)
		defer func() {
			if stop() {
				_ = conn.Close()
			}
		}()
		for vips.othersChange(conn) {
			select {
			case changed <- struct{}{}:
			default: // one is waiting to be received
			}
		}
	}()
	return changed, nil
}

// vipLink tells what rtnetlink reports of VIPs from all else.
type vipLink struct {
	// index is that of netstate.DummyLink; 0 while there is none.
	index uint32
	// vips are the addresses there.
	vips map[netip.Addr]struct{}
}

// othersChange waits for a change of something else than VIPs. False says that the kernel
// stopped reporting, or that the socket was closed.
func (l *vipLink) othersChange(conn *mdnetlink.Conn) bool {
	for {
		messages, err := conn.Receive()
		switch {
		case isErrno(err, unix.ENOBUFS):
			return true // messages were lost: something changed
		case err != nil:
			return false
		case !l.concerned(messages):
			return true
		}
	}
}

// concerned says whether all messages are about VIPs, or the device.
func (l *vipLink) concerned(messages []mdnetlink.Message) bool {
	all := true
	for _, m := range messages {
		all = l.concerns(m) && all
	}
	return all
}

func (l *vipLink) concerns(m mdnetlink.Message) bool {
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		return l.follow(m)
	case unix.RTM_NEWADDR, unix.RTM_DELADDR:
		return len(m.Data) >= unix.SizeofIfAddrmsg && l.concernsAddress(m)
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		// An IPv6 address brings a route of the main table too.
		if len(m.Data) < unix.SizeofRtMsg {
			return false
		}
		attributes := m.Data[unix.SizeofRtMsg:]
		return l.is(attribute(attributes, unix.RTA_OIF)) || l.isVIP(attribute(attributes, unix.RTA_DST))
	default:
		return false
	}
}

// follow takes note of the device's index, which a device made anew does not share
// with the one before.
func (l *vipLink) follow(m mdnetlink.Message) bool {
	// The index is the second word of struct ifinfomsg (linux/rtnetlink.h).
	if len(m.Data) < unix.SizeofIfInfomsg {
		return false
	}
	name := attribute(m.Data[unix.SizeofIfInfomsg:], unix.IFLA_IFNAME)
	if string(name) != netstate.DummyLink+"\x00" {
		return false
	}
	l.index = binary.NativeEndian.Uint32(m.Data[4:8])
	if m.Header.Type == unix.RTM_DELLINK {
		l.index = 0
	}
	return true
}

// concernsAddress takes note of VIPs that come and go.
func (l *vipLink) concernsAddress(m mdnetlink.Message) bool {
	of := attribute(m.Data[unix.SizeofIfAddrmsg:], unix.IFA_ADDRESS)
	addr, valid := netip.AddrFromSlice(of)
	// The index ends struct ifaddrmsg (linux/if_addr.h).
	if !l.is(m.Data[4:8]) {
		return l.isVIP(of)
	}
	if valid && m.Header.Type == unix.RTM_NEWADDR {
		l.vips[addr] = struct{}{}
	} else {
		delete(l.vips, addr)
	}
	return true
}

func (l *vipLink) isVIP(addr []byte) bool {
	of, _ := netip.AddrFromSlice(addr)
	_, is := l.vips[of]
	return is
}

func (l *vipLink) is(index []byte) bool {
	return l.index != 0 && len(index) == 4 && binary.NativeEndian.Uint32(index) == l.index
}

// attribute returns the value of the first attribute of a type, nil if there is none.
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
