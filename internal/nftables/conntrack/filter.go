package conntrack

import (
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Attributes of linux/netfilter/nfnetlink_conntrack.h. Kernels before 5.8 ignore the filter, and those before 5.15 the mask.
const (
	ctaFilter          = 25
	ctaFilterOrigFlags = 1
	ctaStatusMask      = 26
)

// CTA_FILTER_F_* of net/netfilter/nf_internals.h.
const (
	bySource      = 1 << 0
	byDestination = 1 << 1
	byProtocol    = 1 << 3
	bySourcePort  = 1 << 4
	byDestPort    = 1 << 5
)

// Filter selects flows by their first packet. Zero values select all. The kernel walks the whole table for any filter,
// but a flow that it skips costs a twentieth of one that it sends.
type Filter struct {
	// Addr and Port are the destination, or with From the source. An unspecified Addr selects its family.
	Addr netip.Addr
	Port uint16
	From bool
	// Protocol is required for Port.
	Protocol netstate.Protocol
	// DNAT and SNAT select the flows with that translation.
	DNAT, SNAT bool
}

// Selects reports whether a flow passes the filter.
func (f Filter) Selects(flow Flow) bool {
	end := flow.Destination
	if f.From {
		end = flow.Source
	}
	exact := Filter{
		Addr: end.Addr(), Port: end.Port(), From: f.From, Protocol: flow.Protocol,
		DNAT: flow.Server != flow.Destination, SNAT: flow.Client != flow.Source,
	}
	return f.Covers(exact)
}

// Covers reports whether f selects all that another filter does.
func (f Filter) Covers(other Filter) bool { return f.Union(other) == f }

// Union returns the narrowest filter that covers both.
func (f Filter) Union(other Filter) Filter {
	union := Filter{DNAT: f.DNAT && other.DNAT, SNAT: f.SNAT && other.SNAT, From: f.From && other.From}
	sameEnd := f.From == other.From
	if f.Protocol == other.Protocol {
		union.Protocol = f.Protocol
	}
	if sameEnd && union.Protocol != 0 && f.Port == other.Port {
		union.Port = f.Port
	}
	switch {
	case sameEnd && f.Addr == other.Addr:
		union.Addr = f.Addr
	case f.Addr.Is4() && other.Addr.Is4():
		union.Addr = netip.IPv4Unspecified()
	case f.Addr.Is6() && other.Addr.Is6():
		union.Addr = netip.IPv6Unspecified()
	}
	return union
}

// addTo adds as much of the filter to a request as the kernel can apply.
func (f Filter) addTo(request *nl.NetlinkRequest) {
	header := &nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0}
	request.AddData(header)
	var status uint32
	if f.DNAT {
		status |= nft.StatusDNAT
	}
	if f.SNAT {
		status |= nft.StatusSNAT
	}
	if status != 0 {
		request.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(status)))
		request.AddData(nl.NewRtAttr(ctaStatusMask, nl.BEUint32Attr(status)))
	}
	if !f.Addr.IsValid() {
		return // The kernel compares tuples only within a family.
	}
	header.NfgenFamily = uint8(nft.FamilyOf(f.Addr).TableFamily)
	tuple, flags := f.tuple()
	selection := nl.NewRtAttr(unix.NLA_F_NESTED|ctaFilter, nil)
	selection.AddRtAttr(ctaFilterOrigFlags, nl.Uint32Attr(flags))
	request.AddData(tuple)
	request.AddData(selection)
}

func (f Filter) tuple() (tuple *nl.RtAttr, flags uint32) {
	addrType, addrFlag := nl.CTA_IP_V4_DST, uint32(byDestination)
	portType, portFlag := nl.CTA_PROTO_DST_PORT, uint32(byDestPort)
	if f.From {
		addrType, addrFlag = nl.CTA_IP_V4_SRC, bySource
		portType, portFlag = nl.CTA_PROTO_SRC_PORT, bySourcePort
	}
	tuple = nl.NewRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_ORIG, nil)
	// For IPv6, the kernel inverts the comparison of addresses (ctnetlink_filter_match_tuple in nf_conntrack_netlink.c).
	if f.Addr.Is4() && !f.Addr.IsUnspecified() {
		tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil).AddRtAttr(addrType, f.Addr.AsSlice())
		flags |= addrFlag
	}
	if f.Protocol == 0 {
		return tuple, flags
	}
	protocol := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
	protocol.AddRtAttr(nl.CTA_PROTO_NUM, []byte{byte(f.Protocol)})
	// A kernel that does not track SCTP rejects its ports.
	if f.Port != 0 && f.Protocol != netstate.SCTP {
		protocol.AddRtAttr(portType, nl.BEUint16Attr(f.Port))
		flags |= portFlag
	}
	return tuple, flags | byProtocol
}
