package drift

import (
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"strings"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

type decoder func(mdnetlink.Message) []Change

// source is the notifications of one netlink protocol.
type source struct {
	protocol int
	groups   []uint32
	// newDecoder is called again after a loss, because a decoder may have state.
	newDecoder func() decoder
}

func routeSource() source {
	return source{protocol: unix.NETLINK_ROUTE, newDecoder: func() decoder { return decodeRoute }, groups: []uint32{
		unix.RTNLGRP_LINK, unix.RTNLGRP_NEIGH,
		unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV4_NETCONF,
		unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV6_NETCONF,
	}}
}

// attribute returns an attribute that follows a fixed header, or nil.
func attribute(m mdnetlink.Message, headerLen int, kind uint16) []byte {
	return nft.Attribute(m.Data[min(headerLen, len(m.Data)):], kind)
}

func uint32At(data []byte, offset int) uint32 {
	if len(data) < offset+4 {
		return 0
	}
	return binary.NativeEndian.Uint32(data[offset:])
}

func hostPrefix(data []byte) netip.Prefix {
	return netip.PrefixFrom(nft.ParseAddress(data), 8*len(data))
}

// decodeRoute decodes the structures of linux/rtnetlink.h.
func decodeRoute(m mdnetlink.Message) []Change {
	if len(m.Data) < 4 {
		return nil
	}
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		// A new device has all bits in changed.
		flags, changed := uint32At(m.Data, 8), uint32At(m.Data, 12)
		setDown := changed&^flags&unix.IFF_UP != 0 && changed != ^uint32(0)
		name := unix.ByteSliceToString(attribute(m, unix.SizeofIfInfomsg, unix.IFLA_IFNAME))
		return []Change{{Kind: Link, Name: name, Removed: setDown || m.Header.Type == unix.RTM_DELLINK, Uplink: mayBeUplink(m)}}
	case unix.RTM_NEWADDR:
		if family, bits := m.Data[0], m.Data[1]; family != unix.AF_INET || bits == 32 {
			return nil
		}
		return []Change{{Kind: Network}}
	case unix.RTM_DELADDR:
		return []Change{{Kind: Address, Removed: true, Prefix: hostPrefix(attribute(m, unix.SizeofIfAddrmsg, unix.IFA_ADDRESS))}}
	case unix.RTM_DELNEIGH:
		return []Change{{Kind: Neighbor, Removed: true, Prefix: hostPrefix(attribute(m, unix.SizeofNdMsg, unix.NDA_DST))}}
	case unix.RTM_DELRULE:
		return []Change{{Kind: Rule, Removed: true, RoutingTable: uint32At(attribute(m, unix.SizeofRtMsg, unix.FRA_TABLE), 0)}}
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		// Watchers restore what has been removed. A new route matters to them only if it has replaced another, for
		// which the kernel reports no deletion.
		if m.Header.Type == unix.RTM_NEWROUTE && m.Header.Flags&mdnetlink.Replace == 0 {
			return nil
		}
		return []Change{{
			Kind: Route, Removed: m.Header.Type == unix.RTM_DELROUTE, RoutingTable: uint32At(attribute(m, unix.SizeofRtMsg, unix.RTA_TABLE), 0),
			Prefix: netip.PrefixFrom(nft.ParseAddress(attribute(m, unix.SizeofRtMsg, unix.RTA_DST)), int(m.Data[1])),
		}}
	case unix.RTM_NEWNETCONF:
		return []Change{{Kind: Setting}}
	default:
		return nil
	}
}

// mayBeUplink also excludes the messages of a bridge about its ports, which repeat those of the ports without their kind.
func mayBeUplink(m mdnetlink.Message) bool {
	info := attribute(m, unix.SizeofIfInfomsg, unix.IFLA_LINKINFO)
	kind := unix.ByteSliceToString(nft.Attribute(info, unix.IFLA_INFO_KIND))
	return m.Data[0] != unix.AF_BRIDGE && kind != "veth" && kind != "netkit"
}

func tableSource() source {
	name, _ := os.ReadFile("/proc/self/comm")
	return source{protocol: unix.NETLINK_NETFILTER, groups: []uint32{unix.NFNLGRP_NFTABLES}, newDecoder: func() decoder {
		return (&transaction{self: strings.TrimSuffix(string(name), "\n")}).decode
	}}
}

// transaction collects the tables of an nftables transaction until its last message, which names the
// program. The process ID in that message is of no use in a container.
type transaction struct {
	self   string
	tables []Change
}

// decode relies on the table's name being attribute 1 of every kind of object (linux/netfilter/nf_tables.h).
func (t *transaction) decode(m mdnetlink.Message) []Change {
	const headerLen = 4
	if m.Header.Type != unix.NFNL_SUBSYS_NFTABLES<<8|unix.NFT_MSG_NEWGEN {
		change := Change{Kind: Table, Name: unix.ByteSliceToString(attribute(m, headerLen, unix.NFTA_TABLE_NAME))}
		if !slices.Contains(t.tables, change) {
			t.tables = append(t.tables, change)
		}
		return nil
	}
	tables := t.tables
	t.tables = nil
	if t.self == "" || unix.ByteSliceToString(attribute(m, headerLen, unix.NFTA_GEN_PROC_NAME)) == t.self {
		return nil
	}
	return tables
}
